// Package spill buffers a stream of any length, such as a program's output, until it is read once.
//
// A [Buffer] is not safe for concurrent use.
package spill

import (
	"io"
	"os"
	"sync"

	"github.com/meshnode/meshnode/internal/core/task/shuffle"
)

// pageSize is the usual capacity of a pipe, from which most streams come.
const pageSize = 64 << 10

// page is the unit of memory in a Buffer.
type page [pageSize]byte

// pages are reused across tasks, because allocating fresh memory costs more than filling it.
var pages = sync.Pool{New: func() any { return new(page) }}

// Buffer holds data in memory up to a limit, and in a scratch file beyond it.
type Buffer struct {
	dir    string
	memory int64

	held pagedBuffer
	file *os.File
}

// New returns an empty Buffer that holds up to memory bytes, and creates its scratch file in dir.
func New(dir string, memory int64) *Buffer { return &Buffer{dir: dir, memory: memory} }

// Write implements io.Writer.
func (o *Buffer) Write(p []byte) (int, error) {
	if o.file == nil && int64(o.held.written+len(p)) <= o.memory {
		o.held.write(p)
		return len(p), nil
	}
	if o.file == nil {
		f, err := shuffle.Scratch(o.dir)
		if err != nil {
			return 0, err
		}
		o.file = f
		if _, err := io.Copy(f, &o.held); err != nil {
			return 0, err
		}
	}
	return o.file.Write(p)
}

// Reader returns a reader for everything written. It may be called once.
func (o *Buffer) Reader() (io.Reader, error) {
	if o.file == nil {
		return &o.held, nil
	}
	_, err := o.file.Seek(0, io.SeekStart)
	return o.file, err
}

// Close frees the scratch file.
func (o *Buffer) Close() {
	if o.file != nil {
		_ = o.file.Close() // the file is unlinked, so an error leaks nothing
	}
}

// Reset closes and empties the Buffer, which may then be written again.
func (o *Buffer) Reset() {
	o.Close()
	*o = Buffer{dir: o.dir, memory: o.memory}
}

// pagedBuffer is written completely and then read. Each page returns to the pool once it is read.
type pagedBuffer struct {
	pages         []*page
	written, read int
}

func (b *pagedBuffer) write(p []byte) {
	for len(p) > 0 {
		at := b.written % len(page{})
		if at == 0 {
			b.pages = append(b.pages, pages.Get().(*page))
		}
		n := copy(b.pages[len(b.pages)-1][at:], p)
		b.written, p = b.written+n, p[n:]
	}
}

// next returns the unread part of the first page.
func (b *pagedBuffer) next() []byte {
	rest := b.pages[0][b.read%len(page{}):]
	return rest[:min(len(rest), b.written-b.read)]
}

// advance marks n bytes of next as read.
func (b *pagedBuffer) advance(n int) {
	if b.read += n; n > 0 && (b.read%len(page{}) == 0 || b.read == b.written) {
		pages.Put(b.pages[0])
		b.pages[0], b.pages = nil, b.pages[1:]
	}
}

func (b *pagedBuffer) Read(p []byte) (n int, err error) {
	if b.read == b.written {
		return 0, io.EOF
	}
	for n < len(p) && b.read < b.written {
		copied := copy(p[n:], b.next())
		b.advance(copied)
		n += copied
	}
	return n, nil
}

// WriteTo implements io.WriterTo to avoid a copy.
func (b *pagedBuffer) WriteTo(w io.Writer) (written int64, err error) {
	for err == nil && b.read < b.written {
		var n int
		n, err = w.Write(b.next())
		b.advance(n)
		written += int64(n)
	}
	return written, err
}
