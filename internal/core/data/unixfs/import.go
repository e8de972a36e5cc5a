package unixfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Imported is the result of an import.
type Imported struct {
	Root  protocol.CID
	Bytes int64
	Files int
	// LinksLeft is the number of symbolic links that were skipped because they point outside the
	// directory.
	LinksLeft int
}

// Import stores the file or directory at path. See storage.Import for details. It leaves out the entries in omit, whose
// paths are as filepath.Join makes them from path.
func Import(ctx context.Context, p dag.Adder, path string, report func(bytes int64), omit ...string) (Imported, error) {
	return (&importer{put: p, report: report, omit: omit}).run(ctx, path)
}

// ImportInOrder is like Import, but stores the leaves one at a time, in the order of the layout.
func ImportInOrder(ctx context.Context, p dag.Adder, path string, report func(bytes int64), omit ...string) (Imported, error) {
	return (&importer{put: p, report: report, omit: omit, workers: 1}).run(ctx, path)
}

func (im *importer) run(ctx context.Context, path string) (Imported, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Imported{}, err
	}
	group, scanning := errgroup.WithContext(ctx)
	group.SetLimit(cmp.Or(im.workers, runtime.GOMAXPROCS(0)))
	im.group = group
	tree, err := im.scan(scanning, path, fs.FileInfoToDirEntry(info), 0)
	// A worker's error takes precedence, because it is what canceled the scan.
	if werr := group.Wait(); werr != nil {
		return Imported{}, werr
	}
	if err != nil {
		return Imported{}, err
	}
	root, err := im.build(ctx, tree)
	if err != nil {
		return Imported{}, fmt.Errorf("importing %s: %w", path, err)
	}
	return Imported{Root: root.CID, Bytes: im.bytes, Files: im.files, LinksLeft: im.left}, nil
}

// importer stores file leaves on a bounded number of workers while it scans, and then builds the
// inner nodes.
type importer struct {
	put     dag.Adder
	refer   Referrer // nil unless the import is in place
	omit    []string
	workers int // 0 means one for each core
	group   *errgroup.Group
	files   int // used only by the scanning goroutine
	left    int // symbolic links that point outside the root; likewise
	mu      sync.Mutex
	bytes   int64 // guarded by mu
	report  func(bytes int64)
}

// entry is a scanned file, directory or symbolic link.
type entry struct {
	name     string
	children []*entry // of a directory, sorted by name
	dir      bool
	leaves   []Subtree // of a file; each is written by one worker
	target   string    // of a symbolic link
}

// scan lists path and hands the chunks of its files to the workers. It returns nil for a skipped
// entry.
func (im *importer) scan(ctx context.Context, path string, d fs.DirEntry, depth int) (*entry, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	e := &entry{name: d.Name(), dir: d.IsDir()}
	switch {
	case d.IsDir():
		if depth > dag.MaxNesting {
			return nil, fmt.Errorf("importing %s: folders nested deeper than %d", ShortPath(path), dag.MaxNesting)
		}
		return e, im.scanDirectory(ctx, e, path, depth)
	case d.Type().IsRegular():
		return e, im.scanFile(ctx, e, path)
	case d.Type() == fs.ModeSymlink:
		return im.scanLink(path, d.Name(), depth)
	}
	return nil, fmt.Errorf("importing %s: it is %s; only files and folders can be stored, so remove it or copy what it stands for", path, KindOf(d.Type()))
}

// ShortPath abbreviates a long path for use in messages.
func ShortPath(path string) string {
	const head, tail = 80, 40
	if len(path) <= head+tail {
		return path
	}
	return strings.ToValidUTF8(path[:head], "") + "..." + strings.ToValidUTF8(path[len(path)-tail:], "")
}

// KindOf describes a special file's type, such as "a socket", for use in messages.
func KindOf(t fs.FileMode) string {
	switch {
	case t&fs.ModeNamedPipe != 0:
		return "a named pipe"
	case t&fs.ModeSocket != 0:
		return "a socket"
	case t&fs.ModeDevice != 0:
		return "a device"
	}
	return "of an unknown kind"
}

func (im *importer) scanDirectory(ctx context.Context, e *entry, path string, depth int) error {
	children, err := os.ReadDir(path) // sorted by name
	if err != nil {
		return err
	}
	for _, d := range children {
		below := filepath.Join(path, d.Name())
		if slices.Contains(im.omit, below) {
			continue
		}
		if !validName(d.Name()) {
			return fmt.Errorf("importing %q: a name has at most 255 bytes; rename it", below)
		}
		child, err := im.scan(ctx, below, d, depth+1)
		if err != nil {
			return err
		}
		if child != nil {
			e.children = append(e.children, child)
		}
	}
	return nil
}

// scanFile cuts a file into chunks. It reads the size once, so a growing log is stored as it is
// now. A file that shrinks is an error, because the stored content would be undefined.
func (im *importer) scanFile(ctx context.Context, e *entry, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	im.files++
	size := info.Size()
	if size == 0 && !disk.HasTrueSize(path, info) {
		return fmt.Errorf("importing %s: it has content, although its size is given as 0; copy it to an ordinary file", path)
	}
	if im.refer != nil && size > ChunkSize && !disk.IsServed(path) {
		return im.scanInPlace(ctx, e, path)
	}
	open := sync.OnceValues(func() (*os.File, error) { return os.Open(path) }) // by the first worker
	return im.eachChunk(ctx, e, size, func(offset int64, buf []byte) (Subtree, error) {
		leaf, err := im.storeChunk(ctx, open, offset, buf)
		if err != nil {
			return Subtree{}, fmt.Errorf("importing %s: %w", path, err)
		}
		return leaf, nil
	}, func(bool) error {
		if f, err := open(); err == nil {
			_ = f.Close() // it was only read
		}
		return nil
	})
}

// chunkBuffers saves clearing and faulting in new memory for each chunk, which costs more than
// reading it.
var chunkBuffers = sync.Pool{New: func() any { return new([ChunkSize]byte) }}

// eachChunk has the workers compute the leaves of a file. The function leaf gets a chunk's offset and
// a buffer of its size. The worker of the last chunk calls done, even if some chunks have failed.
func (im *importer) eachChunk(
	ctx context.Context, e *entry, size int64, leaf func(offset int64, buf []byte) (Subtree, error), done func(failed bool) error,
) error {
	chunks := chunksOf(size)
	e.leaves = make([]Subtree, chunks)
	var finished atomic.Int64
	var failed atomic.Bool
	for i := range chunks {
		im.group.Go(func() error {
			buf := chunkBuffers.Get().(*[ChunkSize]byte)
			err := ctx.Err()
			if offset := i * ChunkSize; err == nil {
				e.leaves[i], err = leaf(offset, buf[:min(ChunkSize, size-offset)])
			}
			chunkBuffers.Put(buf)
			if err == nil {
				im.advance(e.leaves[i].Size)
			} else {
				failed.Store(true)
			}
			if finished.Add(1) < chunks {
				return err
			}
			return cmp.Or(err, done(failed.Load()))
		})
	}
	return ctx.Err()
}

// chunksOf returns the number of leaves of a file. An empty file has one.
func chunksOf(size int64) int64 { return max(1, (size+ChunkSize-1)/ChunkSize) }

// storeChunk reads a chunk into buf and stores it.
func (im *importer) storeChunk(ctx context.Context, open func() (*os.File, error), offset int64, buf []byte) (Subtree, error) {
	f, err := open()
	if err != nil {
		return Subtree{}, err
	}
	switch _, err := f.ReadAt(buf, offset); {
	case errors.Is(err, io.EOF):
		return Subtree{}, errors.New("the file became shorter while it was read; try again when nothing writes to it")
	case err != nil:
		return Subtree{}, err
	}
	return PutLeaf(ctx, im.put, buf)
}

// advance reports that n more bytes have been imported.
func (im *importer) advance(n int64) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.bytes += n
	if im.report != nil {
		im.report(im.bytes)
	}
}

// build stores the inner nodes of e and returns the link to it.
func (im *importer) build(ctx context.Context, e *entry) (dag.Link, error) {
	if err := ctx.Err(); err != nil {
		return dag.Link{}, err
	}
	if e.target != "" {
		link, err := putSymlink(ctx, im.put, e.target)
		link.Name = e.name
		return link, err
	}
	if !e.dir {
		file, err := Balance(ctx, im.put, e.leaves)
		file.Link.Name = e.name
		return file.Link, err
	}
	links := make([]dag.Link, len(e.children))
	for i, c := range e.children {
		var err error
		if links[i], err = im.build(ctx, c); err != nil {
			return dag.Link{}, err
		}
	}
	directory, err := PutDirectory(ctx, im.put, links)
	directory.Name = e.name
	return directory, err
}
