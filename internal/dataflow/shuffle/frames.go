package shuffle

import (
	"bytes"
	"errors"
	"io"

	"github.com/meshnode/meshnode/internal/dataflow/record"
)

// source yields framed records and then io.EOF. Each record is valid until the next call.
type source interface {
	next() ([]byte, error)
}

// reader splits a stream into records. It adds a missing final newline.
type reader struct {
	f       record.Format
	r       io.Reader
	buf     []byte
	at, end int   // buf[at:end] has been read but not yet returned
	err     error // the last error from r
}

// reset switches r to a new stream and keeps its buffer.
func (r *reader) reset(from io.Reader) {
	*r = reader{f: r.f, r: from, buf: r.buf}
}

func (r *reader) next() ([]byte, error) {
	seen := 0 // bytes after at that contain no record end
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

// last returns the unterminated record at the end of the stream.
func (r *reader) last() ([]byte, error) {
	if !errors.Is(r.err, io.EOF) || r.at == r.end {
		return nil, r.err
	}
	data, err := terminate(r.f, r.buf[r.at:r.end:r.end])
	r.at = r.end
	return data, err
}

// terminate completes the unterminated remainder of a stream.
func terminate(f record.Format, data []byte) ([]byte, error) {
	if f != record.Lines {
		return nil, record.ErrMalformed
	}
	if len(data) == record.Max {
		return nil, record.ErrTooLong
	}
	return append(data, '\n'), nil
}

// fill reads more data. It first makes room for a record of n bytes, or for more than is buffered
// if n is 0.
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

// cutter splits written bytes into records.
type cutter struct {
	f       record.Format
	partial []byte // an incomplete record
}

// keepPartial is the largest buffer for incomplete records that a cutter reuses.
const keepPartial = 1 << 20

// write calls each with every record that p completes, and returns the number of bytes consumed. It
// returns record.ErrTooLong for an oversized record.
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

// gather appends bytes from p to a record that spans several writes, and returns how many it
// consumed.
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
			return taken, c.emit(c.partial, each)
		}
		if taken == len(p) {
			return taken, nil
		}
	}
}

// missing returns how many bytes of p can be appended without passing the end of the record.
func (c *cutter) missing(p []byte) (int, error) {
	if c.f == record.Lines {
		if i := bytes.IndexByte(p, '\n'); i >= 0 {
			return i + 1, nil
		}
		return len(p), nil
	}
	n, err := c.f.Span(c.partial, 0)
	if n == 0 {
		return min(1, len(p)), err // one byte at a time, until the lengths are complete
	}
	return min(n-len(c.partial), len(p)), err
}

// emit calls each with the completed record.
func (c *cutter) emit(data []byte, each func(data []byte) error) error {
	c.partial = c.partial[:0]
	if cap(data) > keepPartial {
		c.partial = nil
	}
	return each(data)
}

// end terminates a last line that has no newline and passes it to each. It returns
// record.ErrMalformed for a truncated pair.
func (c *cutter) end(each func(data []byte) error) error {
	if len(c.partial) == 0 {
		return nil
	}
	data, err := terminate(c.f, c.partial)
	if err != nil {
		return err
	}
	return c.emit(data, each)
}
