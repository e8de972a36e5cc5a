package shuffle

import (
	"bytes"
	"errors"
	"io"

	"github.com/meshnode/meshnode/internal/exec/record"
)

// source gives records one after another, each in its framing and valid until
// the next call, then io.EOF.
type source interface {
	next() ([]byte, error)
}

// reader cuts a stream into records. A last line without a newline gets one.
type reader struct {
	f       record.Format
	r       io.Reader
	buf     []byte
	at, end int   // what is read and not yet given
	err     error // of r
}

// reset makes r read from, with the buffer that it has.
func (r *reader) reset(from io.Reader) {
	*r = reader{f: r.f, r: from, buf: r.buf}
}

func (r *reader) next() ([]byte, error) {
	seen := 0 // bytes after at that hold no end of a record
	for {
		n, err := r.f.Span(r.buf[r.at:r.end], seen)
		if err != nil {
			return nil, err
		}
		seen = r.end - r.at
		if 0 < n && n <= seen {
			data := r.buf[r.at : r.at+n]
			r.at += n
			return data, nil
		}
		if r.err != nil {
			return r.last()
		}
		r.fill(n)
	}
}

// last gives what stands before the end of the stream.
func (r *reader) last() ([]byte, error) {
	if !errors.Is(r.err, io.EOF) || r.at == r.end {
		return nil, r.err
	}
	data, err := ended(r.f, r.buf[r.at:r.end:r.end])
	r.at = r.end
	return data, err
}

// ended is what is left of a stream, without the end of a record, made whole.
func ended(f record.Format, data []byte) ([]byte, error) {
	if f != record.Lines {
		return nil, record.ErrMalformed
	}
	if len(data) == record.Max {
		return nil, record.ErrTooLong
	}
	return append(data, '\n'), nil
}

// fill reads more behind what is there, and makes room for it first: for n
// bytes from at, or for more than there are if n is 0.
func (r *reader) fill(n int) {
	if r.at > 0 {
		r.end = copy(r.buf, r.buf[r.at:r.end])
		r.at = 0
	}
	if n == 0 && r.end == len(r.buf) {
		n = 2 * r.end
	}
	if n > len(r.buf) || len(r.buf) == 0 {
		grown := make([]byte, max(readBuffer, n))
		copy(grown, r.buf[:r.end])
		r.buf = grown
	}
	n = 0
	for tries := 0; n == 0 && r.err == nil; tries++ {
		n, r.err = r.r.Read(r.buf[r.end:])
		if tries == 100 && n == 0 && r.err == nil {
			r.err = io.ErrNoProgress
		}
	}
	r.end += n
}

// cutter cuts what is written into records.
type cutter struct {
	f       record.Format
	partial []byte // a record whose end has not come
}

// keepPartial is what a cutter keeps to gather records in.
const keepPartial = 1 << 20

// write calls each with every record that p ends, and says how much of p was
// taken. It fails with record.ErrTooLong.
func (c *cutter) write(p []byte, each func(data []byte) error) (int, error) {
	at := 0
	for at < len(p) {
		n := 0
		if len(c.partial) == 0 {
			var err error
			if n, err = c.f.Span(p[at:], 0); err != nil {
				return at, err
			}
		}
		if n == 0 || n > len(p)-at {
			taken, err := c.gather(p[at:], each)
			if err != nil {
				return at, err
			}
			at += taken
			continue
		}
		if err := each(p[at : at+n]); err != nil {
			return at, err
		}
		at += n
	}
	return at, nil
}

// gather adds what p has of a record whose parts come in several writes, and
// says how much that was.
func (c *cutter) gather(p []byte, each func(data []byte) error) (int, error) {
	taken := 0
	for {
		seen := len(c.partial)
		n, err := c.missing(p[taken:])
		if err != nil {
			return taken, err
		}
		c.partial = append(c.partial, p[taken:taken+n]...)
		taken += n
		if n, err = c.f.Span(c.partial, seen); err != nil {
			return taken, err
		}
		if n == len(c.partial) {
			return taken, c.give(c.partial, each)
		}
		if taken == len(p) {
			return taken, nil
		}
	}
}

// missing is how much of p to add next: no more than to the end of the record.
func (c *cutter) missing(p []byte) (int, error) {
	if c.f == record.Lines {
		if i := bytes.IndexByte(p, '\n'); i >= 0 {
			return i + 1, nil
		}
		return len(p), nil
	}
	n, err := c.f.Span(c.partial, 0)
	if n == 0 {
		return min(1, len(p)), err // until its lengths are there
	}
	return min(n-len(c.partial), len(p)), err
}

// give calls each with what was gathered.
func (c *cutter) give(data []byte, each func(data []byte) error) error {
	c.partial = c.partial[:0]
	if cap(data) > keepPartial {
		c.partial = nil
	}
	return each(data)
}

// end calls each with a last line that has no newline, which it gets. It fails
// with record.ErrMalformed for another record that was cut.
func (c *cutter) end(each func(data []byte) error) error {
	if len(c.partial) == 0 {
		return nil
	}
	data, err := ended(c.f, c.partial)
	if err != nil {
		return err
	}
	return c.give(data, each)
}
