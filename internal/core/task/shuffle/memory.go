package shuffle

import (
	"io"
	"sync"
)

// freeChunks passes memory from one task to the next. Clearing and faulting in new memory costs
// about as much as filling it.
var freeChunks = sync.Pool{New: func() any { return new([maxChunk]byte) }}

// newChunk returns an empty slice with the given capacity, whose content is undefined.
func newChunk(size int) []byte {
	if size == maxChunk {
		return freeChunks.Get().(*[maxChunk]byte)[:0]
	}
	return make([]byte, 0, size)
}

// recycle frees chunks that newChunk returned. Nothing may refer to them afterward.
func recycle(chunks [][]byte) {
	for _, c := range chunks {
		if cap(c) == maxChunk {
			freeChunks.Put((*[maxChunk]byte)(c[:maxChunk]))
		}
	}
}

// MemoryFile is a scratch file of a fixed size in memory. Each byte must be written before it is
// read. Calls for different ranges may be concurrent.
type MemoryFile struct {
	size   int64
	chunks [][]byte // all but the last have maxChunk bytes
}

// NewMemoryFile returns a file of the given size. It should be closed.
func NewMemoryFile(size int64) *MemoryFile {
	f := &MemoryFile{size: size}
	for ; size > 0; size -= maxChunk {
		n := int(min(size, maxChunk))
		f.chunks = append(f.chunks, newChunk(n)[:n])
	}
	return f
}

// from returns the bytes from an offset to the end of its chunk.
func (f *MemoryFile) from(offset int64) []byte { return f.chunks[offset/maxChunk][offset%maxChunk:] }

// WriteAt implements io.WriterAt.
func (f *MemoryFile) WriteAt(p []byte, offset int64) (n int, err error) {
	for ; n < len(p); n += copy(f.from(offset+int64(n)), p[n:]) {
		if offset+int64(n) >= f.size {
			return n, io.ErrShortWrite
		}
	}
	return n, nil
}

// ReadAt implements io.ReaderAt.
func (f *MemoryFile) ReadAt(p []byte, offset int64) (n int, err error) {
	for ; n < len(p); n += copy(p[n:], f.from(offset+int64(n))) {
		if offset+int64(n) >= f.size {
			return n, io.EOF
		}
	}
	return n, nil
}

// Close releases the memory and leaves the file empty. No other call may be in progress.
func (f *MemoryFile) Close() error {
	recycle(f.chunks)
	*f = MemoryFile{}
	return nil
}
