package fileset

import (
	"context"
	"iter"
	"sync"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// batchFiles and batchBytes bound the files that are fetched together.
	batchFiles = 1024
	batchBytes = 4 << 20
	// maxNodes bounds the inner nodes that are fetched ahead. The others are fetched when they are read.
	maxNodes = 4 * MaxEntries
	// maxNodeBytes bounds the inner nodes that a listing keeps in memory. The others are read again.
	maxNodeBytes = 4 << 20
)

// Prefetch stores blocks on this node in few round trips, so that a getter finds them there. It may fail
// silently, because the getter reports what is missing. It runs concurrently with the getter and with itself.
type Prefetch func(blocks []protocol.CID)

// Fetch is like Extract for a set that other nodes hold. Its round trips grow with the depth and the size
// of the set, but not with the number of its files. It fetches several batches ahead of the one that it extracts.
func Fetch(ctx context.Context, get dag.Getter, prefetch Prefetch, root protocol.CID, create shellcmd.CreateFunc) error {
	entries, err := Source{Get: get, Prefetch: prefetch}.List(ctx, root)
	if err != nil {
		return err
	}

	ahead := make(chan step, maxBatches-2) // besides the step that is awaited, and the one that is offered
	defer lifetime.Start(ctx, func(ctx context.Context) {
		var fetching sync.WaitGroup
		defer fetching.Wait()
		defer close(ahead)
		for blocks, completed := range leafBatches(ctx, get, entries) {
			next := step{completed, make(chan struct{})}
			fetching.Go(func() {
				defer close(next.fetched)
				prefetch(blocks)
			})
			select {
			case ahead <- next:
			case <-ctx.Done():
				return
			}
		}
	})()
	for next := range ahead {
		<-next.fetched
		for _, e := range next.completed {
			if err := e.Extract(ctx, get, create); err != nil {
				return err
			}
		}
	}
	return ctx.Err() // which may have cut the batches short
}

// step is a batch of blocks that is being fetched.
type step struct {
	completed []Entry // the files that need no later batch
	fetched   chan struct{}
}

// leafBatches yields the blocks of some files in order, each batch with the files that it completes.
func leafBatches(ctx context.Context, get dag.Getter, entries []Entry) iter.Seq2[[]protocol.CID, []Entry] {
	return func(yield func([]protocol.CID, []Entry) bool) {
		var blocks []protocol.CID
		var size int64
		first := 0
		for i, e := range entries {
			for _, c := range leavesOf(ctx, get, e) {
				if len(blocks) == batchFiles || size >= batchBytes {
					if !yield(blocks, entries[first:i]) {
						return
					}
					blocks = nil
					size = 0
					first = i
				}
				blocks = append(blocks, c)
				size += min(e.Size, unixfs.ChunkSize)
			}
		}
		yield(blocks, entries[first:])
	}
}

// leavesOf returns a file's only block, or those that its root links to. Reading the file fetches any
// deeper ones, and reports a root that is missing or malformed.
func leavesOf(ctx context.Context, get dag.Getter, e Entry) []protocol.CID {
	if !e.Content.Defined() {
		return nil
	}
	if e.Content.Codec() == protocol.CodecRaw {
		return []protocol.CID{e.Content}
	}
	data, _ := get.Get(ctx, e.Content)
	links, _ := dag.Links(e.Content, data)
	return links
}

// keptNodes is a getter with some blocks in memory.
type keptNodes struct {
	blocks map[protocol.CID][]byte
	others dag.Getter
}

func (k keptNodes) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if data, kept := k.blocks[c]; kept {
		return data, nil
	}
	return k.others.Get(ctx, c)
}

// prefetchNodes fetches the blocks that have links, one level at a time. It returns a getter that need not
// read them again.
func prefetchNodes(ctx context.Context, get dag.Getter, prefetch Prefetch, root protocol.CID) (dag.Getter, error) {
	kept := keptNodes{blocks: map[protocol.CID][]byte{}, others: get}
	read := 0
	seen := map[protocol.CID]bool{}
	for level := []protocol.CID{root}; len(level) > 0; {
		prefetch(level)
		var next []protocol.CID
		for _, c := range level {
			data, err := get.Get(ctx, c)
			if err != nil {
				return nil, err
			}
			read += len(data)
			if read <= maxNodeBytes {
				kept.blocks[c] = data
			}
			links, _ := dag.Links(c, data) // List reports a malformed node
			for _, link := range links {
				if link.Codec() != protocol.CodecRaw && !seen[link] && len(seen) < maxNodes {
					seen[link], next = true, append(next, link)
				}
			}
		}
		level = next
	}
	return kept, nil
}

// nextBatch returns how many of the first entries form a batch, and the blocks of its small files.
func nextBatch(entries []Entry) (count int, blocks []protocol.CID) {
	for size := int64(0); count < len(entries) && len(blocks) < batchFiles && size < batchBytes; count++ {
		e := entries[count]
		size += e.Size
		if e.Content.Defined() && e.Content.Codec() == protocol.CodecRaw {
			blocks = append(blocks, e.Content)
		}
	}
	return count, blocks
}
