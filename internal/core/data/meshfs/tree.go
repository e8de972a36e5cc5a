package meshfs

import (
	"errors"
	"io/fs"
	"log/slog"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/trash"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// parallelNames bounds the names that one operation works on at once in a directory. Their
	// requests are batched into few RPCs.
	parallelNames = 128
	// batchSize bounds the files whose content is replicated together.
	batchSize = 256
	// maxBatchBytes ends a batch of uploads earlier, because this node stores a whole batch.
	maxBatchBytes = 256 << 20
	// parallelSpread bounds the spread files whose segments are looked up at once.
	parallelSpread = 4
	// maxChains bounds the paths for which the last dot is remembered. A path that has dropped out
	// gets a new actor, which costs a few bytes in its version vector.
	maxChains = 1 << 13
)

// Config holds the dependencies of a Tree. Every field is required.
type Config struct {
	ID       peer.ID // this node
	Entries  *entries.Entries
	Content  *content.Service
	Replicas *replica.Service
	Store    *storage.Store
	Logger   *slog.Logger
	// Storing returns the live storing nodes.
	Storing func() []peer.ID
	// Clock returns the time that the region agrees on.
	Clock func() time.Time
	// MayWrite fails if this node lacks the role to change the tree.
	MayWrite func() error
	// Changed returns a channel that is closed when the set of live nodes changes.
	Changed func() <-chan struct{}
}

// Tree is a node's access to the shared tree.
type Tree struct {
	cfg      Config
	chains   dotCache // the last dot issued for each path; never stored
	clock    *logicalClock
	versions trash.Versions
	renames  trash.Renames
	orphans  *orphanRepair
	pins     *pinRepair
}

// New returns a Tree. It starts nothing.
func New(cfg Config) *Tree {
	chains, _ := lru.New[string, protocol.Dot](maxChains) // fails only for a size below one
	t := &Tree{cfg: cfg, chains: chains, clock: &logicalClock{physical: cfg.Clock}}
	t.orphans = &orphanRepair{tree: t, cfg: &t.cfg, suspects: suspects{added: make(chan struct{}, 1)}}
	t.pins = &pinRepair{tree: t, cfg: &t.cfg}
	return t
}

func entryName(path string) protocol.EntryName {
	return protocol.EntryName{Space: protocol.SpaceFiles, Key: path}
}

// pathError wraps err in a *fs.PathError, unless it is nil or already has one.
func pathError(op, path string, err error) error {
	var named *fs.PathError
	if err == nil || errors.As(err, &named) {
		return err
	}
	return &fs.PathError{Op: op, Path: path, Err: err}
}

// ignore returns nil if err is one of targets, and otherwise err.
func ignore(err error, targets ...error) error {
	for _, target := range targets {
		if errors.Is(err, target) {
			return nil
		}
	}
	return err
}

// dotCache is the part of an LRU cache that a Tree uses. It keeps importers from compiling the generic
// type again.
type dotCache interface {
	Get(path string) (dot protocol.Dot, ok bool)
	Add(path string, dot protocol.Dot) (evicted bool)
}
