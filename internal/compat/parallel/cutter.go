package parallel

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// MaxBlock bounds a block, which is held in memory.
	MaxBlock = 1 << 30
	// MaxRecord bounds a record, unless the block size is larger. It stops input that lacks the
	// record separator long before MaxBlock.
	MaxRecord = 128 << 20
)

// Blocks describes how a stream is cut into blocks.
type Blocks struct {
	Size    int    // approximate size of a block, which ends with the last record that fits
	Records int    // records in a block; overrides Size
	Start   string // begins a record
	End     string // ends a record
	Group   int    // keep this many consecutive records together (-L)
	Extend  bool   // end a block with the first record that passes Size instead (--pipepart)
	Header  int    // leading lines of the stream that are repeated before every block
}

// Cutter cuts a stream into blocks at record boundaries. A record that is longer than the block
// size makes a longer block.
type Cutter struct {
	how    Blocks
	r      io.Reader
	buf    []byte
	header []byte
	done   bool
}

// NewCutter returns a cutter that reads r.
func NewCutter(r io.Reader, how Blocks) *Cutter { return &Cutter{how: how, r: r} }

// Next returns the next block, which is valid until the following call, or io.EOF.
func (c *Cutter) Next() ([]byte, error) {
	if c.how.Header > 0 {
		how := c.how
		c.how = Blocks{Records: how.Header, End: "\n"}
		header, err := c.cut()
		if err != nil {
			return nil, err
		}
		c.header = bytes.Clone(header)
		c.how = how
		c.how.Header = 0
	}
	block, err := c.cut()
	if err != nil || c.header == nil {
		return block, err
	}
	return slices.Concat(c.header, block), nil
}

func (c *Cutter) cut() ([]byte, error) {
	searched := 0 // there is no boundary before this offset
	for {
		at, found := c.bound(searched)
		if !found && c.done {
			if len(c.buf) == 0 {
				return nil, io.EOF
			}
			at, found = len(c.buf), true
		}
		if found {
			block := c.buf[:at]
			c.buf = c.buf[at:]
			return block, nil
		}
		searched = max(0, len(c.buf)-len(c.how.End)-len(c.how.Start))
		if err := c.fill(); err != nil {
			return nil, err
		}
	}
}

// fill reads up to the block size, and after that in growing steps.
func (c *Cutter) fill() error {
	want := max(c.how.Size, len(c.buf)+len(c.buf)/2, len(c.buf)+64<<10)
	if len(c.buf) < c.how.Size {
		want = c.how.Size
	}
	record := len(c.buf) - max(0, bytes.LastIndex(c.buf, []byte(c.how.End+c.how.Start)))
	limit := max(MaxRecord, c.how.Size)
	switch {
	case record > limit:
		return fmt.Errorf("a record is longer than %d MiB; set its terminator with --recend, or raise --block", limit>>20)
	case len(c.buf) >= MaxBlock:
		return fmt.Errorf("a block is larger than %d MiB; use fewer records in a block", MaxBlock>>20)
	}
	want = min(want, MaxBlock, len(c.buf)+limit-record+64<<10)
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

// bound returns the end of the first block, if the buffer holds enough to tell.
func (c *Cutter) bound(searched int) (int, bool) {
	if c.how.Records > 0 {
		return c.skip(0, c.how.Records*max(1, c.how.Group))
	}
	mark := []byte(c.how.End + c.how.Start)
	if len(c.buf) < c.how.Size || len(mark) == 0 {
		return c.how.Size, len(mark) == 0 && len(c.buf) >= c.how.Size
	}
	if c.how.Group > 1 {
		return c.lastGroup()
	}
	// Prefer the last boundary that fits, and otherwise take the first one after it.
	head := c.buf[:min(len(c.buf), c.how.Size+len(c.how.Start))]
	if at := bytes.LastIndex(head, mark); !c.how.Extend && at >= 0 && at+len(c.how.End) > 0 {
		return at + len(c.how.End), true
	}
	from := max(1, searched)
	if c.how.Extend {
		from = max(from, c.how.Size)
	}
	if from >= len(c.buf) {
		return 0, false
	}
	if at := bytes.Index(c.buf[from:], mark); at >= 0 {
		return from + at + len(c.how.End), true
	}
	return 0, false
}

// lastGroup returns the end of the last group of records that fits into a block, or of the first
// group if none fits.
func (c *Cutter) lastGroup() (int, bool) {
	at, found := c.skip(0, c.how.Group)
	for found {
		next, more := c.skip(at, c.how.Group)
		if !more || next > c.how.Size {
			break
		}
		at = next
	}
	return at, found
}

// skip returns the offset that is n records after at.
func (c *Cutter) skip(at, n int) (int, bool) {
	mark := []byte(c.how.End + c.how.Start)
	if len(mark) == 0 {
		return 0, false
	}
	for range n {
		from := at
		if len(c.how.End) == 0 {
			from++ // skip the start of this record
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
