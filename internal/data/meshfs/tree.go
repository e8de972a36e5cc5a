package meshfs

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/data/pins"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// parallelNames bounds the names that one operation works on at once in a folder. Their
	// requests are batched into few RPCs.
	parallelNames = 128
	// batchSize bounds the files whose content is replicated together.
	batchSize = 256
	// maxChains bounds the paths for which the last dot is remembered. A path that has dropped out
	// gets a new actor, which costs a few bytes in its version vector.
	maxChains = 1 << 13
)

// Entries reads and writes replicated entries. Package entries implements it.
type Entries interface {
	Read(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error)
	Change(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error)
	Folder(ctx context.Context, path string) (map[string]*protocol.Entry, error)
}

// Region gives repairs a wider view than single reads do. Package entries implements it.
type Region interface {
	Survey(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error)
	List(ctx context.Context, space protocol.Space, prefix string) (map[string]*protocol.Entry, error)
	HoldsNamespace() bool
	Offline() []peer.ID
}

// Content moves the content of files in and out of this node.
type Content interface {
	// Open fails with api.ErrNotFound.
	Open(ctx context.Context, root protocol.CID) (*storage.File, error)
	// Reader returns a getter for files of the given sizes that are read in order. It needs few round
	// trips for small ones.
	Reader(ctx context.Context, roots []protocol.CID, sizes []int64) storage.Getter
	// Explain turns the error of a read that could not find a block into api.ErrNotFound.
	Explain(root protocol.CID, err error) error
	// Import stores a local file in hold, and removes its blocks again if that fails.
	Import(ctx context.Context, hold *storage.Hold, path string, progress func(bytes int64)) (storage.Imported, error)
	// CheckImport fails if a local file must not be shared.
	CheckImport(path string) error
}

// Replicas locates and replicates content.
type Replicas interface {
	// Keepers returns the live storing nodes.
	Keepers() []peer.ID
	// Holders returns, for each root, the nodes that have all of it: of among, or of all live nodes
	// if among is nil.
	Holders(ctx context.Context, roots []protocol.CID, among []peer.ID) map[protocol.CID][]peer.ID
	// Place copies content to its replicas and returns the lowest number of copies of any root. It
	// fails with api.ErrNotFound if no live node has a root.
	Place(ctx context.Context, roots []protocol.CID, copies int) (int, error)
	// PlaceLater protects the local content of a pin, and copies it in the background until it has
	// enough copies or the pin is removed.
	PlaceLater(pin pins.Pin, size int64) error
	Pin(ctx context.Context, pin pins.Pin) error
	Unpin(ctx context.Context, pin pins.Pin) error
}

// Config holds the dependencies of a Tree. Every field is required.
type Config struct {
	ID       peer.ID // this node
	Entries  Entries
	Region   Region
	Content  Content
	Replicas Replicas
	Store    *storage.Store
	Logger   *slog.Logger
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
	chains   *lru.Cache[string, protocol.Dot] // the last dot issued for each path; never stored
	suspects suspects
}

// New returns a Tree. It starts nothing.
func New(cfg Config) *Tree {
	chains, _ := lru.New[string, protocol.Dot](maxChains) // fails only for a size below one
	return &Tree{cfg: cfg, chains: chains, suspects: suspects{added: make(chan struct{}, 1)}}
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

// forEach calls do for each element concurrently, and cancels the other calls when one fails.
func forEach[T any](ctx context.Context, all []T, do func(context.Context, T) error) error {
	return forEachLimit(ctx, parallelNames, all, do)
}

// forEachLimit is like forEach with at most limit calls at once. It reuses its goroutines, because
// growing a new stack for each call costs as much as signing an entry.
func forEachLimit[T any](ctx context.Context, limit int, all []T, do func(context.Context, T) error) error {
	if len(all) == 1 {
		return do(ctx, all[0])
	}
	group, ctx := errgroup.WithContext(ctx)
	var taken atomic.Int64
	for range min(limit, len(all)) {
		group.Go(func() error {
			for i := taken.Add(1) - 1; i < int64(len(all)); i = taken.Add(1) - 1 {
				if err := do(ctx, all[i]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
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
