package fileset

import (
	"context"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/ipld/dag"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// batchFiles and batchBytes bound the files that are fetched together.
	batchFiles = 1024
	batchBytes = 4 << 20
	// maxNodes bounds the inner nodes that are fetched ahead. The others are fetched when they are read.
	maxNodes = 4 * MaxEntries
)

// Prefetch stores blocks on this node in few round trips, so that a getter finds them there. It may fail
// silently, because the getter reports what is missing. It runs concurrently with the getter.
type Prefetch func(blocks []protocol.CID)

// Fetch is like Extract for a set that other nodes hold. Its round trips grow with the depth and the size
// of the set, but not with the number of its files. It fetches one batch while it extracts the last.
func Fetch(ctx context.Context, get dag.Getter, prefetch Prefetch, root protocol.CID, create shellcmd.CreateFunc) error {
	entries, err := Source{Get: get, Prefetch: prefetch}.List(ctx, root)
	if err != nil {
		return err
	}

	fetched := make(chan []Entry)
	defer lifetime.Start(ctx, func(ctx context.Context) {
		defer close(fetched)
		for rest := entries; len(rest) > 0; {
			count, blocks := nextBatch(rest)
			prefetch(blocks)
			select {
			case fetched <- rest[:count]:
				rest = rest[count:]
			case <-ctx.Done():
				return
			}
		}
	})()
	for batch := range fetched {
		for _, e := range batch {
			if err := e.Extract(ctx, get, create); err != nil {
				return err
			}
		}
	}
	return ctx.Err() // which may have cut the batches short
}

// prefetchNodes fetches the blocks that have links, one level at a time.
func prefetchNodes(ctx context.Context, get dag.Getter, prefetch Prefetch, root protocol.CID) error {
	seen := map[protocol.CID]bool{}
	for level := []protocol.CID{root}; len(level) > 0; {
		prefetch(level)
		var next []protocol.CID
		for _, c := range level {
			data, err := get.Get(ctx, c)
			if err != nil {
				return err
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
	return nil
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
