package shuffle

import "github.com/meshnode/meshnode/internal/core/task/record"

// source yields framed records and then io.EOF. Each record is valid until the next call.
type source interface {
	Frame() ([]byte, error)
}

// cutter splits written bytes into records.
type cutter struct {
	f       record.Format
	partial []byte // an incomplete record
}

const (
	// minGather is the number of bytes by which an incomplete record grows at least.
	minGather = 64
	// keepPartial is the largest buffer for incomplete records that a cutter reuses.
	keepPartial = 1 << 20
)

// write calls each with every record that p completes, and returns the number of bytes consumed. It
// returns record.ErrTooLong for an oversized record.
func (c *cutter) write(p []byte, each func(data []byte) error) (at int, err error) {
	for at < len(p) {
		data, seen := p[at:], len(c.partial)
		if seen > 0 { // doubling finds the record's end without copying much of what follows
			c.partial = append(c.partial, data[:min(len(data), max(minGather, seen))]...)
			data = c.partial
		}
		n, err := c.f.Span(data, seen)
		if err != nil {
			return at, err
		}
		if n == 0 || n > len(data) {
			at += len(data) - seen
			if seen == 0 {
				c.partial = append(c.partial, data...)
			}
			continue
		}
		if seen > 0 {
			c.reset()
		}
		if err := each(data[:n]); err != nil {
			return at, err
		}
		at += n - seen
	}
	return at, nil
}

func (c *cutter) reset() {
	if c.partial = c.partial[:0]; cap(c.partial) > keepPartial {
		c.partial = nil
	}
}

// end terminates a last line that has no newline and passes it to each. It returns
// record.ErrMalformed for a truncated pair.
func (c *cutter) end(each func(data []byte) error) error {
	if len(c.partial) == 0 {
		return nil
	}
	data, err := c.f.Terminate(c.partial)
	if err != nil {
		return err
	}
	c.reset()
	return each(data)
}
