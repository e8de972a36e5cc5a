package ipfs

import (
	"context"
	"fmt"
	"time"

	"github.com/ipfs/boxo/exchange"
	blocks "github.com/ipfs/go-block-format"
	"github.com/ipfs/go-cid"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// DefaultWait is the default timeout for the next block.
	DefaultWait = time.Minute
	// window limits the blocks requested at once, and so a fetch's memory to 32 blocks of 2 MiB.
	window = 32
	// maxFetched limits the blocks in a fetched DAG.
	maxFetched = MaxBlocks
)

// Fetched is the progress of a fetch.
type Fetched struct {
	Blocks int   // of the DAG
	Bytes  int64 // of these blocks
}

// Fetch downloads the DAG under root from the connected peers into a sink, verifying every block
// against its CID. It waits at most wait, or DefaultWait, for each block. It may return api.ErrNoIPFSPeer,
// api.ErrNotOnIPFS or api.ErrForeign.
func (h *Host) Fetch(ctx context.Context, root protocol.CID, into content.Sink, wait time.Duration, report func(Fetched)) error {
	if len(h.Peers()) == 0 {
		return fmt.Errorf("fetching %s: %w", root, api.ErrNoIPFSPeer)
	}
	if wait <= 0 {
		wait = DefaultWait
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the session
	f := fetch{from: h.bitswap.NewSession(ctx), into: into, wait: wait, report: report, seen: map[protocol.CID]bool{}}
	err := f.enqueue([]protocol.CID{root})
	for err == nil && len(f.todo) > 0 {
		err = f.fetchWindow(ctx)
	}
	if err != nil {
		return fmt.Errorf("fetching %s: %w", root, err)
	}
	return nil
}

// fetch is the state of one call to Fetch.
type fetch struct {
	from   exchange.Fetcher
	into   content.Sink
	wait   time.Duration
	report func(Fetched)
	done   Fetched
	todo   []protocol.CID
	seen   map[protocol.CID]bool
}

// enqueue adds blocks to fetch.
func (f *fetch) enqueue(cids []protocol.CID) error {
	for _, c := range cids {
		if f.seen[c] {
			continue
		}
		if len(f.seen) == maxFetched {
			return fmt.Errorf("%w: more than %d blocks", protocol.ErrTooLarge, maxFetched)
		}
		f.seen[c] = true
		f.todo = append(f.todo, c)
	}
	return nil
}

// fetchWindow fetches the next window of blocks.
func (f *fetch) fetchWindow(ctx context.Context) error {
	next := f.todo[max(0, len(f.todo)-window):]
	f.todo = f.todo[:len(f.todo)-len(next)]
	wanted := map[cid.Cid]protocol.CID{}
	var lacking []cid.Cid
	for _, c := range append([]protocol.CID{}, next...) { // copy, because appending to todo overwrites next
		data, err := f.into.Get(ctx, c)
		if err != nil && c.Verify(nil) { // an empty file, which Kubo never sends
			data, err = []byte{}, nil
		}
		if err != nil {
			wanted[c.Cid()] = c
			lacking = append(lacking, c.Cid())
			continue
		}
		if err := f.accept(ctx, c, data); err != nil {
			return err
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return f.request(ctx, lacking, wanted)
}

// request fetches blocks from peers.
func (f *fetch) request(ctx context.Context, lacking []cid.Cid, wanted map[cid.Cid]protocol.CID) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	coming, err := f.from.GetBlocks(ctx, lacking)
	if err != nil {
		return err
	}
	for len(wanted) > 0 {
		b, err := f.next(ctx, coming)
		if err != nil {
			for _, c := range wanted { // report any one of them
				return fmt.Errorf("block %s: %w", c, err)
			}
		}
		c, asked := wanted[b.Cid()]
		if !asked {
			continue
		}
		delete(wanted, b.Cid())
		if err := f.accept(ctx, c, b.RawData()); err != nil {
			return err
		}
	}
	return nil
}

// next waits for a block.
func (f *fetch) next(ctx context.Context, coming <-chan blocks.Block) (blocks.Block, error) {
	late := time.NewTimer(f.wait)
	defer late.Stop()
	select {
	case b, ok := <-coming:
		if ok {
			return b, nil
		}
		if ctx.Err() == nil {
			return nil, api.ErrNotOnIPFS
		}
		return nil, ctx.Err()
	case <-late.C:
		return nil, fmt.Errorf("%w within %v", api.ErrNotOnIPFS, f.wait)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// accept verifies and stores a block, and enqueues its links.
func (f *fetch) accept(ctx context.Context, c protocol.CID, data []byte) error {
	if len(data) > protocol.MaxBlock {
		return fmt.Errorf("%w: block %s has %d bytes", api.ErrForeign, c, len(data))
	}
	if !c.Verify(data) {
		return fmt.Errorf("block %s: %w", c, storage.ErrMismatch)
	}
	links, err := storage.Links(c, data)
	if err != nil {
		return fmt.Errorf("%w: %w", api.ErrForeign, err)
	}
	if err := f.into.Put(ctx, c, data); err != nil {
		return err
	}
	f.done.Blocks++
	f.done.Bytes += int64(len(data))
	if f.report != nil {
		f.report(f.done)
	}
	return f.enqueue(links)
}
