package fileset

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxBatches is the number of batches that are in progress at once, so that the link stays busy while one
	// of them is written.
	maxBatches = 4
	// batchLeaves is the number of a large file's leaves that are fetched together.
	batchLeaves = batchBytes / unixfs.ChunkSize
)

// Source brings the files of sets to the local disk. Its functions must be safe for concurrent use.
type Source struct {
	Get      dag.Getter
	Prefetch Prefetch
	// Link, if set, is tried before a file is copied. It must be nil if anything may write to the files.
	Link LinkFunc
	// Stream, if set, returns a getter that stores nothing.
	Stream func() dag.Getter
	// Local means that the node's store is known to have all blocks.
	Local bool
}

// LinkFunc creates a file as a hard link to the copy in the node's store; see storage.Link.
type LinkFunc func(ctx context.Context, e Entry, path string, fetch func(leaves []protocol.CID) error) error

// List is like the function List, with a round trip for each level of the set.
func (s Source) List(ctx context.Context, root protocol.CID) ([]Entry, error) {
	nodes, err := prefetchNodes(ctx, s.Get, s.Prefetch, root)
	if err != nil {
		return nil, err
	}
	return List(ctx, nodes, root)
}

// Uncached returns a source that adds no blocks to the store, if s can do that.
func (s Source) Uncached() Source {
	if s.Stream == nil {
		return s
	}
	return Source{Get: s.Stream(), Prefetch: func([]protocol.CID) {}}
}

// Target receives the files that a Source writes. Its functions are called concurrently.
type Target struct {
	// Path returns where to create the file with an index.
	Path func(i int) string
	// Done is called when that file is complete. Linked means that it shares its bytes with the store.
	Done func(i int, linked bool) error
	// Progress gets the bytes so far. They reach the total when Write returns, even if it fails.
	Progress func(done, total int64)
}

// Write creates regular files of sets that List has returned, with disk.SharedMode and disk.SharedTime.
func (s Source) Write(ctx context.Context, files []Entry, to Target) error {
	w := &writer{Source: s, to: to, files: files, counted: make([]int64, len(files))}
	w.fetching = make(chan struct{}, maxBatches)
	for _, e := range files {
		w.total += e.Size
	}
	if w.total > 0 {
		to.Progress(0, w.total)
		defer to.Progress(w.total, w.total)
	}

	batches, batchCtx := errgroup.WithContext(ctx)
	batches.SetLimit(maxBatches)
	for next := 0; next < len(files) && batchCtx.Err() == nil; {
		first := next
		count, blocks := nextBatch(files[first:])
		next += count
		batches.Go(func() error {
			w.prefetch(blocks)
			for i := first; i < first+count; i++ {
				if err := w.write(batchCtx, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := batches.Wait(); err != nil {
		return err
	}
	return ctx.Err() // which may have cut the batches short
}

// writer is the state of one call to Write.
type writer struct {
	Source
	to       Target
	files    []Entry
	total    int64
	fetching chan struct{} // a semaphore; see prefetch

	mu      sync.Mutex
	counted []int64 // the bytes of each file that are part of done
	done    int64
}

func (w *writer) write(ctx context.Context, i int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	e, path := w.files[i], w.to.Path(i)
	fetch := func(leaves []protocol.CID) error { return w.fetchLeaves(ctx, i, leaves) }
	linked := w.Link != nil && e.Size > protocol.MaxInline && w.Link(ctx, e, path, fetch) == nil
	if !linked {
		if err := w.copy(ctx, i, path); err != nil {
			return err
		}
	}
	w.count(i, e.Size)
	return w.to.Done(i, linked)
}

func (w *writer) fetchLeaves(ctx context.Context, i int, leaves []protocol.CID) error {
	batches := slices.Collect(slices.Chunk(leaves, batchLeaves))
	return fanout.Do(ctx, maxBatches, batches, func(ctx context.Context, batch []protocol.CID) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		w.prefetch(batch)
		w.count(i, int64(len(batch))*unixfs.ChunkSize)
		return nil
	})
}

// prefetch waits until fewer than maxBatches are in flight, of all files together, and fetches another.
func (w *writer) prefetch(blocks []protocol.CID) {
	w.fetching <- struct{}{}
	defer func() { <-w.fetching }()
	w.Prefetch(blocks)
}

func (w *writer) copy(ctx context.Context, i int, path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = errors.Join(w.fill(ctx, i, f), f.Close())
	if err == nil {
		err = disk.MakeShared(path, w.files[i].Exec)
	}
	if err != nil {
		_ = os.Remove(path) // nothing uses a file that was not reported
	}
	return err
}

func (w *writer) fill(ctx context.Context, i int, f *os.File) error {
	e := w.files[i]
	if e.Size == 0 {
		return nil
	}
	content, err := unixfs.NewFile(ctx, w.Get, e.Content)
	if err != nil {
		return err
	}
	if content.Size() != e.Size {
		return dag.Malformed("%q has %d bytes instead of %d", e.Name, content.Size(), e.Size)
	}
	_, err = io.Copy(stream.Func(func(p []byte) (int, error) {
		w.count(i, int64(len(p)))
		return f.Write(p)
	}), content)
	return err
}

// count adds n bytes of a file to the progress, up to its size.
func (w *writer) count(i int, n int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n = min(n, w.files[i].Size-w.counted[i])
	w.counted[i] += n
	w.done += n
	if n > 0 && w.done < w.total {
		w.to.Progress(w.done, w.total)
	}
}
