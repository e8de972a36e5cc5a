package treefstest

import (
	"context"
	"path"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/data/meshfs"
	"github.com/meshnode/meshnode/internal/data/pins"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// alone is a node that has all content and needs no copies. It lacks the methods that only repairs
// and transfers of local files call.
type alone struct {
	meshfs.Region
	meshfs.Content
	meshfs.Replicas
	store *storage.Store
}

func (a alone) Open(ctx context.Context, root protocol.CID) (*storage.File, error) {
	return storage.NewFile(ctx, a.store, root)
}

func (alone) Explain(_ protocol.CID, err error) error                 { return err }
func (alone) Offline() []peer.ID                                      { return nil }
func (alone) Place(context.Context, []protocol.CID, int) (int, error) { return 1, nil }
func (alone) PlaceLater(pins.Pin, int64) error                        { return nil }
func (alone) Pin(context.Context, pins.Pin) error                     { return nil }
func (alone) Unpin(context.Context, pins.Pin) error                   { return nil }

// registers holds entries in memory.
type registers struct {
	mu      sync.Mutex
	entries map[protocol.EntryName]*protocol.Entry
}

func newRegisters() *registers { return &registers{entries: map[protocol.EntryName]*protocol.Entry{}} }

func (r *registers) Read(_ context.Context, name protocol.EntryName) (*protocol.Entry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entries[name], nil
}

func (r *registers) Change(_ context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, err := change(r.entries[name])
	if err == nil {
		r.entries[name] = e
	}
	return e, err
}

func (r *registers) Folder(_ context.Context, prefix string) (map[string]*protocol.Entry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	children := map[string]*protocol.Entry{}
	for name, e := range r.entries {
		if dir, base := path.Split(name.Key); dir == prefix && base != "" {
			children[name.Key] = e
		}
	}
	return children, nil
}
