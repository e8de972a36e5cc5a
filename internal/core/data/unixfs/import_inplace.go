package unixfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/extent"
	"github.com/meshnode/meshnode/protocol"
)

// stampGrain is the resolution of the coarsest file times. A write that follows another within this
// time may leave them unchanged.
const stampGrain = 2 * time.Second

// Referrer takes over an open file in place of its leaves. It must close the file, even if it fails.
type Referrer func(ctx context.Context, f *os.File, leaves []extent.Extent) error

// ImportInPlace is like Import, but passes each file of more than one chunk to refer instead of
// storing its leaves. The calls may be concurrent.
func ImportInPlace(ctx context.Context, p dag.Adder, refer Referrer, path string, report func(bytes int64)) (Imported, error) {
	return (&importer{put: p, refer: refer, report: report}).run(ctx, path)
}

// stamp is the metadata that every write to a file changes.
type stamp struct {
	size         int64
	mtime, ctime unix.Timespec
}

func stampOf(f *os.File) (stamp, error) {
	var st unix.Stat_t
	err := unix.Fstat(int(f.Fd()), &st)
	return stamp{st.Size, st.Mtim, st.Ctim}, err
}

// hashedFile is a file whose chunks are being hashed by several workers.
type hashedFile struct {
	*os.File
	before stamp
	recent bool // it was written so recently that its stamp may hide the next write
	leaves []extent.Extent
}

// scanInPlace hashes the chunks of a file. Its length is read once, as in scanFile.
func (im *importer) scanInPlace(ctx context.Context, e *entry, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	f := &hashedFile{File: file}
	if f.before, err = stampOf(file); err != nil {
		return errors.Join(fmt.Errorf("importing %s: %w", path, err), file.Close())
	}
	f.recent = time.Since(time.Unix(f.before.ctime.Unix())) < stampGrain
	f.leaves = make([]extent.Extent, chunksOf(f.before.size))
	return im.eachChunk(ctx, e, f.before.size, f.hash, func(failed bool) (err error) {
		if !failed {
			if err = f.confirm(ctx); err == nil {
				return im.refer(ctx, file, f.leaves)
			}
		}
		_ = file.Close() // it was only read
		return err
	})
}

// hash reads a chunk into buf and computes its extent.
func (f *hashedFile) hash(offset int64, buf []byte) (Subtree, error) {
	switch _, err := f.ReadAt(buf, offset); {
	case errors.Is(err, io.EOF):
		return Subtree{}, extent.Changed(f.File, "was truncated")
	case err != nil:
		return Subtree{}, err
	}
	c := protocol.NewCID(protocol.CodecRaw, buf)
	f.leaves[offset/ChunkSize] = extent.New(c, offset, buf)
	return leafOf(c, buf), nil
}

// confirm fails if the leaves may be from different versions of the file. If the file was written
// to, it reads them all again. An append leaves them intact, and leaves that are the same in both
// passes were all in the file between the two.
func (f *hashedFile) confirm(ctx context.Context) error {
	if after, err := stampOf(f.File); err == nil && after == f.before && !f.recent {
		return nil
	}
	chunk := chunkBuffers.Get().(*[ChunkSize]byte)
	defer chunkBuffers.Put(chunk)
	for _, leaf := range f.leaves {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := leaf.Read(f.File, chunk[:]); err != nil {
			return err
		}
	}
	return nil
}
