package task

import (
	"io"
	"os"
	"sync"

	"github.com/meshnode/meshnode/internal/exec/shuffle"
)

// page is a part of what an overflow holds.
type page [programBuffer]byte

// pages are used again by the next task: memory that is new costs more than to fill it.
var pages = sync.Pool{New: func() any { return new(page) }}

// overflow keeps what is written, in memory while it fits, else in scratch.
type overflow struct {
	dir    string
	memory int64

	held paged
	file *os.File
}

func (o *overflow) Write(p []byte) (int, error) {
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

// reader reads all that was written, once.
func (o *overflow) reader() (io.Reader, error) {
	if o.file == nil {
		return &o.held, nil
	}
	_, err := o.file.Seek(0, io.SeekStart)
	return o.file, err
}

func (o *overflow) close() {
	if o.file != nil {
		_ = o.file.Close() // it has no name: nothing can stay
	}
}

// paged is bytes that are written and then read. A page is given back when it has been read.
type paged struct {
	pages         []*page
	written, read int
}

func (b *paged) write(p []byte) {
	for len(p) > 0 {
		at := b.written % len(page{})
		if at == 0 {
			b.pages = append(b.pages, pages.Get().(*page))
		}
		n := copy(b.pages[len(b.pages)-1][at:], p)
		b.written, p = b.written+n, p[n:]
	}
}

// next is what has not been read of the first page.
func (b *paged) next() []byte {
	rest := b.pages[0][b.read%len(page{}):]
	return rest[:min(len(rest), b.written-b.read)]
}

// pass counts n bytes of next as read.
func (b *paged) pass(n int) {
	if b.read += n; n > 0 && (b.read%len(page{}) == 0 || b.read == b.written) {
		pages.Put(b.pages[0])
		b.pages[0], b.pages = nil, b.pages[1:]
	}
}

func (b *paged) Read(p []byte) (n int, err error) {
	if b.read == b.written {
		return 0, io.EOF
	}
	for n < len(p) && b.read < b.written {
		copied := copy(p[n:], b.next())
		b.pass(copied)
		n += copied
	}
	return n, nil
}

// WriteTo implements io.WriterTo, which saves a copy.
func (b *paged) WriteTo(w io.Writer) (written int64, err error) {
	for err == nil && b.read < b.written {
		var n int
		n, err = w.Write(b.next())
		b.pass(n)
		written += int64(n)
	}
	return written, err
}
