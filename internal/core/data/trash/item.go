// Package trash defines what the shared tree keeps of removed and overwritten files, and which of them belong together.
//
// Each [Item] is an entry beside the pins. That of a file is in the bucket of its content's pins, so the nodes that
// hold the content see it, and keep their copies. It is not a pin: no node restores a lost copy for it, and a node
// that is short of space drops its own. Earlier releases ignore it.
//
// [Group] joins items into removals, and [History.Choose] decides what a restore brings back. Only [Versions] and
// [Renames] have state. They live in the memory of one node, and are safe for concurrent use.
package trash

import (
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/protocol"
)

// KeepFor is how long an item lasts.
const KeepFor = 7 * 24 * time.Hour

// keyMark is a part of each item's key.
const keyMark = "/trash-"

// Item is one version of a file, a link or a directory that is no longer in the tree.
type Item struct {
	Version uint64 // identifies that version among those of all paths
	Info    api.FileInfo
	Removed time.Time
	// Replaced means that it was overwritten.
	Replaced bool
	// Root is the directory whose recursive removal took the item, or "". A directory is never dated before its contents.
	Root string
	// Backup means that the file was the old version of another one, which a program had renamed for a save.
	Backup bool
	By     peer.ID // set by Decode
}

// value is the stored form of an item.
type value struct {
	Version  uint64       `cbor:"1,keyasint"`
	Path     string       `cbor:"2,keyasint"`
	Kind     api.FileKind `cbor:"3,keyasint"`
	Size     int64        `cbor:"4,keyasint,omitempty"`
	Mode     uint32       `cbor:"5,keyasint,omitempty"`
	ModSec   int64        `cbor:"6,keyasint"`
	ModNanos int64        `cbor:"7,keyasint,omitempty"`
	Target   string       `cbor:"8,keyasint,omitempty"`
	Copies   int          `cbor:"9,keyasint,omitempty"`
	Spread   bool         `cbor:"10,keyasint,omitempty"`
	Removed  int64        `cbor:"11,keyasint"` // Unix time in microseconds
	Replaced bool         `cbor:"12,keyasint,omitempty"`
	Root     int          `cbor:"13,keyasint,omitempty"` // its length, as a prefix of Path
	Backup   bool         `cbor:"14,keyasint,omitempty"`
}

// Name returns the name of the item's entry.
func (i Item) Name() protocol.EntryName {
	group := fmt.Sprintf("%x", i.Version%protocol.EntryBuckets)
	if i.Info.Kind == api.KindFile {
		group = i.Info.CID.String()
	}
	return protocol.EntryName{Space: protocol.SpacePins, Key: fmt.Sprintf("%s%s%x", group, keyMark, i.Version)}
}

// IsItem reports whether an entry belongs to the trash.
func IsItem(name protocol.EntryName) bool {
	return name.Space == protocol.SpacePins && strings.Contains(name.Key, keyMark)
}

// Encode returns the value of the item's entry.
func (i Item) Encode() []byte {
	f := i.Info
	v := value{Version: i.Version, Path: f.Path, Kind: f.Kind, Size: f.Size, Mode: f.Mode, Target: f.Target, Copies: f.Copies, Spread: f.Spread}
	v.ModSec = f.ModTime.Unix()
	v.ModNanos = int64(f.ModTime.Nanosecond())
	v.Removed = i.Removed.UnixMicro()
	v.Replaced = i.Replaced
	v.Root = len(i.Root)
	v.Backup = i.Backup
	return protocol.Encode(v)
}

// Decode returns the item that an entry records. Ok is false if the entry is nil, deleted, malformed or no item, and
// if the item has expired.
func Decode(e *protocol.Entry, now time.Time) (i Item, ok bool) {
	i, ok = decode(e, now)
	return i, ok && i.isValid()
}

// decode is like Decode, but leaves the check of the item's fields to the caller.
func decode(e *protocol.Entry, now time.Time) (i Item, ok bool) {
	var v value
	if e == nil || e.Deleted || !IsItem(e.EntryName) {
		return Item{}, false
	}
	if protocol.Decode(e.Value, &v) != nil || v.Root < 0 || v.Root > len(v.Path) {
		return Item{}, false
	}

	i = Item{Version: v.Version, Replaced: v.Replaced, Root: v.Path[:v.Root], Backup: v.Backup, By: e.Stamp.By}
	i.Removed = time.UnixMicro(v.Removed)
	i.Info = api.FileInfo{Path: v.Path, Kind: v.Kind, Size: v.Size, Target: v.Target, Copies: v.Copies, Spread: v.Spread}
	i.Info.Mode = v.Mode & uint32(fs.ModePerm)
	i.Info.ModTime = time.Unix(v.ModSec, v.ModNanos)
	if v.Kind == api.KindFile {
		text, _, _ := strings.Cut(e.Key, "/")
		i.Info.CID, _ = protocol.ParseCID(text) // isValid notices an error
	}
	isCurrent := now.Before(i.Expires()) && i.Removed.Before(now.Add(KeepFor))
	return i, isCurrent && i.Name() == e.EntryName
}

// isValid reports whether an item, which any member may have written, is safe to show and to restore.
func (i Item) isValid() bool {
	f := i.Info
	validRoot := i.Root == "" || IsWithin(f.Path, i.Root)
	validPath := namespace.IsClean(f.Path) && f.Path != "/" && validRoot
	validSize := f.Size >= 0 && f.Size <= protocol.MaxBytes
	validCopies := f.Copies >= 0 && f.Copies <= protocol.MaxCopies
	validKind := f.Kind == api.KindFolder || f.Kind == api.KindLink || f.CID.Defined()
	validAttributes := validSize && validCopies && namespace.ValidTime(f.ModTime)
	return validPath && validKind && validAttributes
}

// latestFirst orders items by when they left the tree.
//
// Items can have the same time if their operations were concurrent. A removal then counts as later than an overwrite.
func latestFirst(a, b Item) int {
	if order := b.Removed.Compare(a.Removed); order != 0 {
		return order
	}
	switch {
	case a.Replaced == b.Replaced:
		return b.Info.ModTime.Compare(a.Info.ModTime)
	case a.Replaced:
		return 1
	default:
		return -1
	}
}

// Expires returns when the item leaves the trash.
func (i Item) Expires() time.Time { return i.Removed.Add(KeepFor) }

// IsWithin reports whether a clean path is dir or is below it.
func IsWithin(name, dir string) bool {
	return name == dir || strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}
