package storage

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// GetInto implements unixfs.BufferGetter, for block files and for leaves that are read in place.
func (s *Store) GetInto(ctx context.Context, c protocol.CID, buf []byte) bool {
	return c.Defined() && !IsSmall(len(buf)) && s.integrity.readInto(ctx, c, buf)
}

func (i *Integrity) readInto(ctx context.Context, c protocol.CID, buf []byte) bool {
	s := i.store
	release, err := s.begin(ctx)
	if err != nil {
		return false
	}
	defer release()
	s.usage.touch(c)
	file, err := os.Open(s.raw.path(c))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) && s.refs.readInto(c, buf)
	}
	defer file.Close()
	if _, err := file.ReadAt(buf, 0); err != nil || !s.verified.Verify(c, buf) {
		clear(buf)
		return false
	}
	return true
}

// chunks are the private buffers of references.readInto.
var chunks = sync.Pool{New: func() any { return new([ChunkSize]byte) }}

// readInto copies a referenced leaf to buf. It verifies the leaf before that, because a changed file may
// now have content that the other readers of buf must not see.
func (r *references) readInto(c protocol.CID, buf []byte) bool {
	for _, ref := range r.Find(c) {
		if ref.Size != len(buf) || ref.Size > ChunkSize {
			continue
		}
		private := chunks.Get().(*[ChunkSize]byte)
		data, err := ref.Read(private[:])
		copy(buf, data)
		chunks.Put(private)
		if err == nil {
			return true
		}
	}
	return false
}
