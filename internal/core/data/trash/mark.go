package trash

import (
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/protocol"
)

// A mark is stored as an item of one of these kinds. Such an item is invalid, so releases without marks ignore it,
// and let it expire.
const (
	kindLeft     api.FileKind = "left"
	kindReturned api.FileKind = "returned"
)

// Mark helps to tell the directory at a path from earlier ones of that name. It is never listed or restored.
type Mark struct{ item Item }

// Left returns the mark of a directory that was moved or removed permanently, and so has no item of its own.
func Left(dir Item) Mark { return markOf(dir, kindLeft) }

// Returned returns the mark of a removed directory that a restore has created again. The rest of its old contents is
// then missing from the directory that exists, and does not belong to an earlier one.
func Returned(dir Item, now time.Time) Mark {
	m := markOf(dir, kindReturned)
	m.item.Info.ModTime = now
	return m
}

func markOf(dir Item, kind api.FileKind) Mark {
	info := api.FileInfo{Path: dir.Info.Path, Kind: kind}
	return Mark{Item{Version: ^dir.Version, Info: info, Removed: dir.Removed}}
}

// Name returns the name of the mark's entry.
func (m Mark) Name() protocol.EntryName { return m.item.Name() }

// Encode returns the value of the mark's entry.
func (m Mark) Encode() []byte { return m.item.Encode() }

// DecodeMark is like Decode for a mark.
func DecodeMark(e *protocol.Entry, now time.Time) (m Mark, ok bool) {
	item, ok := decode(e, now)
	isMark := item.Info.Kind == kindLeft || item.Info.Kind == kindReturned
	return Mark{item}, ok && isMark && namespace.IsClean(item.Info.Path)
}
