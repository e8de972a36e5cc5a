package exchange

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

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

// share runs fetch, or waits for one that is under way under the same key. The
// fetch goes on as long as somebody waits for it. Where another caller's fetch
// fails, whose sources may be worse, this one's is run.
func (x *Exchange) share(ctx context.Context, key string, fetch func(context.Context) error) error {
	for {
		f, mine, err := x.join(ctx, key, fetch)
		if err != nil {
			return err
		}
		select {
		case <-f.done:
		case <-ctx.Done():
		}
		x.part(key, f)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if mine && errors.Is(f.err, context.Canceled) {
			return ErrClosed // nobody else ends it while this caller waits
		}
		if f.err == nil || mine {
			return f.err
		}
	}
}

// join finds the flight under key or starts it.
func (x *Exchange) join(ctx context.Context, key string, fetch func(context.Context) error) (f *flight, mine bool, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return nil, false, ErrClosed
	}
	if f := x.flights[key]; f != nil {
		f.waiters++
		return f, false, nil
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	f = &flight{done: make(chan struct{}), waiters: 1, cancel: cancel}
	x.flights[key] = f
	x.tasks.Add(1)
	go func() {
		defer x.tasks.Done()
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

// part ends a flight that nobody waits for any more.
func (x *Exchange) part(key string, f *flight) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if f.waiters--; f.waiters == 0 {
		f.cancel()
		if x.flights[key] == f {
			delete(x.flights, key)
		}
	}
}

// sourcesOf says whom to ask for a block.
type sourcesOf func(ctx context.Context, c protocol.CID) []peer.ID

// Getter reads blocks from the store, and fetches those that are not there from
// the sources that it is told for each. What was fetched is kept.
func (x *Exchange) Getter(sources func(ctx context.Context, c protocol.CID) []peer.ID) storage.Getter {
	return &getter{x, sources, x.bring}
}

// Reader is a Getter that keeps nothing of what it fetches: for passing on what may
// be larger than the disk here.
func (x *Exchange) Reader(sources func(ctx context.Context, c protocol.CID) []peer.ID) storage.Getter {
	return &getter{x, sources, x.pass}
}

type getter struct {
	x       *Exchange
	sources sourcesOf
	fetch   func(ctx context.Context, c protocol.CID, sources sourcesOf) ([]byte, error)
}

func (g *getter) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	data, err := g.x.store.Get(ctx, c)
	if !errors.Is(err, storage.ErrNotFound) || !c.Defined() {
		return data, err
	}
	return g.fetch(ctx, c, g.sources)
}

// bring fetches a block into the store.
func (x *Exchange) bring(ctx context.Context, c protocol.CID, sources sourcesOf) ([]byte, error) {
	err := x.share(ctx, "block "+string(c), func(ctx context.Context) error {
		return x.FetchBlocks(ctx, []protocol.CID{c}, sources(ctx, c))
	})
	if err != nil {
		return nil, err
	}
	return x.store.Get(ctx, c)
}

// pass fetches a block for the caller alone.
func (x *Exchange) pass(ctx context.Context, c protocol.CID, sources sourcesOf) ([]byte, error) {
	came, err := x.Pass(ctx, []protocol.CID{c}, protocol.MaxBlock, sources(ctx, c))
	if err != nil {
		return nil, fmt.Errorf("fetching block %s: %w", c, err)
	}
	return came[c], nil
}

// Pass fetches blocks for the caller alone, many in one round trip, and with at most so many
// bytes. It fails with ErrUnavailable, and returns what came all the same.
func (x *Exchange) Pass(ctx context.Context, cids []protocol.CID, most int, sources []peer.ID) (map[protocol.CID][]byte, error) {
	var mu sync.Mutex
	came := make(map[protocol.CID][]byte, len(cids))
	err := x.fetch(ctx, sources, wish{
		kind: askBlocks,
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
		take: func(_ context.Context, c protocol.CID, data []byte) error {
			if !c.Verify(data) {
				return fmt.Errorf("block %s: %w", c, storage.ErrMismatch)
			}
			data = bytes.Clone(data)
			mu.Lock()
			defer mu.Unlock()
			if most -= len(data); most < 0 {
				return errors.New("the blocks have more bytes than were said")
			}
			came[c] = data
			return nil
		},
	})
	return came, err
}
