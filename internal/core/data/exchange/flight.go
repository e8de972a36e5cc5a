package exchange

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// flight is a fetch that several callers wait for.
type flight struct {
	done    chan struct{} // closed when err is set
	err     error
	waiters int // guarded by Exchange.mu
	cancel  context.CancelFunc
}

// share runs fetch, or waits for a running fetch with the same key. A fetch continues as long as
// any caller waits for it. If another caller's fetch fails, share runs this one, whose sources may
// be better.
func (x *Exchange) share(ctx context.Context, key string, fetch func(context.Context) error) error {
	for {
		f, mine, err := x.join(ctx, key, fetch)
		if err != nil {
			return err
		}
		lifetime.Await(ctx, f.done)
		x.leaveFlight(key, f)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if mine && errors.Is(f.err, context.Canceled) {
			return ErrClosed // only Close cancels a flight that still has a waiter
		}
		if f.err == nil || mine {
			return f.err
		}
	}
}

// join returns the flight for key, starting it if necessary.
func (x *Exchange) join(ctx context.Context, key string, fetch func(context.Context) error) (f *flight, mine bool, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	leave, open := x.group.Enter()
	if !open {
		return nil, false, ErrClosed
	}
	if f := x.flights[key]; f != nil {
		leave()
		f.waiters++
		return f, false, nil
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	f = &flight{done: make(chan struct{}), waiters: 1, cancel: cancel}
	x.flights[key] = f
	go func() {
		defer leave()
		defer context.AfterFunc(x.group.Context(), cancel)()
		f.err = fetch(ctx)
		cancel()
		x.mu.Lock()
		if x.flights[key] == f {
			delete(x.flights, key)
		}
		x.mu.Unlock()
		close(f.done)
	}()
	return f, true, nil
}

// leaveFlight removes a waiter, and cancels the flight if it was the last.
func (x *Exchange) leaveFlight(key string, f *flight) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if f.waiters--; f.waiters == 0 {
		f.cancel()
		if x.flights[key] == f {
			delete(x.flights, key)
		}
	}
}

// Getter returns a Getter that reads from the store, and first fetches missing blocks into the
// store from their sources. They are a cache, so it only passes them on if that class has no room.
func (x *Exchange) Getter(sources func(ctx context.Context, c protocol.CID) []peer.ID) storage.Getter {
	return &getter{x, sources, true}
}

// Reader is like Getter but does not store fetched blocks. It is for streaming content that may be
// larger than the local disk.
func (x *Exchange) Reader(sources func(ctx context.Context, c protocol.CID) []peer.ID) storage.Getter {
	return &getter{x, sources, false}
}

type getter struct {
	x       *Exchange
	sources func(ctx context.Context, c protocol.CID) []peer.ID // the peers to ask for a block
	stores  bool                                                // fetched blocks go into the store
}

func (g *getter) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	data, err := g.x.store.Get(ctx, c)
	if !errors.Is(err, storage.ErrNotFound) || !c.Defined() {
		return data, err
	}
	if g.stores {
		data, err := g.cache(ctx, c)
		if !errors.Is(err, storage.ErrFull) && !errors.Is(err, errEvicted) {
			return data, err
		}
	}
	came, err := g.x.Pass(ctx, []protocol.CID{c}, protocol.MaxBlock, g.sources(ctx, c))
	if err != nil {
		return nil, fmt.Errorf("fetching block %s: %w", c, err)
	}
	return came[c], nil
}

var errEvicted = errors.New("the block was evicted before it was read")

// cache fetches a block into the store, and returns it.
func (g *getter) cache(ctx context.Context, c protocol.CID) ([]byte, error) {
	ctx = storage.WithClass(ctx, protocol.SpaceCache)
	if err := g.x.store.Admits(ctx, storage.ChunkSize); err != nil { // the block would cross the network twice
		return nil, err
	}
	err := g.x.share(ctx, "block "+string(c), func(ctx context.Context) error {
		return g.x.FetchBlocks(ctx, []protocol.CID{c}, g.sources(ctx, c))
	})
	if err != nil {
		return nil, err
	}
	data, err := g.x.store.Get(ctx, c)
	if errors.Is(err, storage.ErrNotFound) {
		return nil, errEvicted
	}
	return data, err
}

// Pass fetches blocks in one round trip without storing them, up to a total of maxBytes. If it
// returns ErrUnavailable, it also returns the blocks that did arrive.
func (x *Exchange) Pass(ctx context.Context, cids []protocol.CID, maxBytes int, sources []peer.ID) (map[protocol.CID][]byte, error) {
	var mu sync.Mutex
	came := make(map[protocol.CID][]byte, len(cids))
	err := x.fetch(ctx, sources, fetchSpec{
		kind: reqBlocks,
		missing: func() (missing []protocol.CID, err error) {
			mu.Lock()
			defer mu.Unlock()
			for _, c := range cids {
				if _, here := came[c]; !here && len(missing) < maxWanted {
					missing = append(missing, c)
				}
			}
			return missing, nil
		},
		sink: func(_ context.Context, c protocol.CID, data []byte) error {
			if !c.Verify(data) {
				return fmt.Errorf("block %s: %w", c, storage.ErrMismatch)
			}
			data = bytes.Clone(data)
			mu.Lock()
			defer mu.Unlock()
			if maxBytes -= len(data); maxBytes < 0 {
				return errors.New("the blocks exceed their declared size")
			}
			came[c] = data
			return nil
		},
	})
	return came, err
}
