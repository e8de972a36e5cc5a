package shuffle

import (
	"errors"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// ErrCombine is returned for a Config that does not allow a combiner.
var ErrCombine = errors.New("a combiner requires sorted records that are partitioned by key")

// Checker is a writer that forwards records as long as they are sorted and belong to one partition.
// It verifies that a combiner's output can still be merged.
type Checker struct {
	w       io.Writer
	cfg     Config
	part    int
	records cutter
	last    record.Record // the previous key and order
	started bool
	err     error
}

// NewChecker returns a Checker that forwards the records of partition part to w. It must be closed.
// It returns an error if c is invalid, and ErrCombine unless c sorts its records and uses Hash or
// Range. Only those partitioners depend on the key alone.
func NewChecker(w io.Writer, c Config, part int) (*Checker, error) {
	c, err := c.checked()
	if err != nil {
		return nil, err
	}
	switch c.Partition.(type) {
	case Hash, *Range:
	default:
		return nil, ErrCombine
	}
	if c.Unsorted {
		return nil, ErrCombine
	}
	return &Checker{w: w, cfg: c, part: part, records: cutter{f: c.Format}}, nil
}

// Write accepts framed records, split at any point. It returns record.ErrTooLong, ErrOrder,
// ErrPartition or the underlying writer's error.
func (c *Checker) Write(p []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	var n int
	n, c.err = c.records.write(p, c.pass)
	return n, c.err
}

// Close forwards a last line that has no newline. It returns the errors of Write, or
// record.ErrMalformed for a truncated pair.
func (c *Checker) Close() error {
	if c.err == nil {
		c.err = c.records.end(c.pass)
	}
	return c.err
}

func (c *Checker) pass(data []byte) error {
	key, order := c.cfg.Format.Rank(data)
	now := record.Record{Key: key, Order: order}
	if above := record.Compare(c.last, now); !c.started || above != 0 {
		if c.started && above > 0 {
			return ErrOrder
		}
		if c.cfg.Partition.of(key, order, 0, c.cfg.Partitions) != c.part {
			return ErrPartition
		}
		c.started = true
		c.last.Key = append(c.last.Key[:0], key...)
		c.last.Order = append(c.last.Order[:0], order...)
	}
	_, err := c.w.Write(data)
	return err
}
