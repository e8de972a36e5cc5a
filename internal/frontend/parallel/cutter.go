package parallel

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// MaxBlock bounds a block: it is held in memory.
const MaxBlock = 1 << 30

// Blocks says how standard input is cut into blocks.
type Blocks struct {
	Size    int    // bytes of a block, about: it ends with the last record that fits
	Records int    // of a block, instead of its size
	Start   string // with which a record begins
	End     string // with which a record ends
}

// Cutter cuts a stream into blocks at the bounds of records. A record that is
// longer than a block makes a longer one.
type Cutter struct {
	how  Blocks
	r    io.Reader
	buf  []byte
	done bool
}

// NewCutter returns a cutter of r.
func NewCutter(r io.Reader, how Blocks) *Cutter { return &Cutter{how: how, r: r} }

// Next returns the next block, which is good until the one after it, or io.EOF.
func (c *Cutter) Next() ([]byte, error) {
	searched := 0 // no bound lies before
	for {
		if at, found := c.bound(searched); found {
			block := c.buf[:at]
			c.buf = c.buf[at:]
			return block, nil
		}
		if c.done {
			if len(c.buf) == 0 {
				return nil, io.EOF
			}
			block := c.buf
			c.buf = nil
			return block, nil
		}
		if c.how.Records == 0 {
			searched = max(0, len(c.buf)-len(c.how.End)-len(c.how.Start))
		}
		if err := c.fill(); err != nil {
			return nil, err
		}
	}
}

// fill reads on: up to the size of a block, then in steps that grow with it.
func (c *Cutter) fill() error {
	want := max(c.how.Size, len(c.buf)+len(c.buf)/2, len(c.buf)+64<<10)
	if len(c.buf) < c.how.Size {
		want = c.how.Size
	}
	if want > MaxBlock {
		return fmt.Errorf("a record has more than %d bytes; name what ends one with --recend", MaxBlock)
	}
	grown := make([]byte, want)
	n := copy(grown, c.buf)
	more, err := io.ReadFull(c.r, grown[n:])
	c.buf = grown[:n+more]
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		c.done = true
	case err != nil:
		return fmt.Errorf("reading standard input: %w", err)
	}
	return nil
}

// bound is where the block that begins the buffer ends, as far as that is known.
func (c *Cutter) bound(searched int) (int, bool) {
	if c.how.Records > 0 {
		return c.nth()
	}
	mark := []byte(c.how.End + c.how.Start)
	if len(c.buf) < c.how.Size || len(mark) == 0 {
		return c.how.Size, len(mark) == 0 && len(c.buf) >= c.how.Size
	}
	// The last one that fits, or else the first one at all.
	head := c.buf[:min(len(c.buf), c.how.Size+len(c.how.Start))]
	if at := bytes.LastIndex(head, mark); at >= 0 && at+len(c.how.End) > 0 {
		return at + len(c.how.End), true
	}
	from := max(1, searched)
	if from >= len(c.buf) {
		return 0, false
	}
	if at := bytes.Index(c.buf[from:], mark); at >= 0 {
		return from + at + len(c.how.End), true
	}
	return 0, false
}

// nth is the end of the last of so many records.
func (c *Cutter) nth() (int, bool) {
	mark := []byte(c.how.End + c.how.Start)
	if len(mark) == 0 {
		return 0, false
	}
	at := 0
	for range c.how.Records {
		from := at
		if len(c.how.End) == 0 {
			from++ // behind where this record begins
		}
		if from > len(c.buf) {
			return 0, false
		}
		i := bytes.Index(c.buf[from:], mark)
		if i < 0 {
			return 0, false
		}
		at = from + i + len(c.how.End)
	}
	return at, true
}
