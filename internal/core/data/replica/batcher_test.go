package replica

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// rawBlocks returns n distinct blocks of a size, as the links of one DAG node.
func rawBlocks(n, size int) (cids []protocol.CID, sizes []int64, blocks map[protocol.CID][]byte) {
	blocks = map[protocol.CID][]byte{}
	for i := range n {
		data := fmt.Appendf(nil, "%0*d", size, i)
		c := protocol.NewCID(protocol.CodecRaw, data)
		cids, sizes, blocks[c] = append(cids, c), append(sizes, int64(size)), data
	}
	return cids, sizes, blocks
}

func TestBatcher(t *testing.T) {
	for _, c := range []struct{ blocks, size, requests int }{
		{1000, 10, 2}, {200, smallBlock, 13}, {20, smallBlock + 1, 0}, {1, 10, 0},
	} {
		cids, sizes, blocks := rawBlocks(c.blocks, c.size)
		asked := 0
		b := newBatcher(func(_ context.Context, some []protocol.CID, _ int, _ []peer.ID) (map[protocol.CID][]byte, error) {
			asked++
			fetched := map[protocol.CID][]byte{}
			for _, c := range some {
				fetched[c] = blocks[c]
			}
			return fetched, nil
		})
		b.addSiblings(cids, sizes)
		for _, cid := range cids {
			if got := b.get(t.Context(), cid, nil, func(protocol.CID) bool { return true }); c.requests > 0 && string(got) != string(blocks[cid]) {
				t.Fatalf("%d blocks of %d bytes: one is %.20q", c.blocks, c.size, got)
			}
		}
		if asked != c.requests {
			t.Errorf("%d requests for %d blocks of %d bytes, want %d", asked, c.blocks, c.size, c.requests)
		}
		if b.bytes > maxCached {
			t.Errorf("%d bytes are cached", b.bytes)
		}
	}
}

// TestBatcherWithMissingBlocks runs many readers at once. Each gets the right bytes or none, and no
// available block is requested twice.
func TestBatcherWithMissingBlocks(t *testing.T) {
	cids, sizes, blocks := rawBlocks(100, 10)
	var asked [100]atomic.Int32
	b := newBatcher(func(_ context.Context, some []protocol.CID, _ int, _ []peer.ID) (map[protocol.CID][]byte, error) {
		fetched := map[protocol.CID][]byte{}
		for _, c := range some {
			i := slices.Index(cids, c)
			if asked[i].Add(1); i%10 != 3 {
				fetched[c] = blocks[c]
			}
		}
		return fetched, fmt.Errorf("some blocks are missing")
	})
	b.addSiblings(cids, sizes)
	var alone atomic.Int32 // blocks that the caller must fetch by itself
	var wg sync.WaitGroup
	for i, c := range cids {
		wg.Go(func() {
			got := b.get(context.Background(), c, nil, func(protocol.CID) bool { return true })
			if got == nil {
				alone.Add(1)
			} else if i%10 == 3 || string(got) != string(blocks[c]) {
				t.Errorf("block %d is %q", i, got)
			}
		})
	}
	wg.Wait()
	for i := range asked {
		if n := asked[i].Load(); n > 1 && i%10 != 3 {
			t.Errorf("block %d was asked for %d times", i, n)
		}
	}
	if n := alone.Load(); n < 10 || n > 20 {
		t.Errorf("%d blocks of 100 were not fetched, want the 10 missing ones and few others", n)
	}
}
