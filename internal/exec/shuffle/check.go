package shuffle

import (
	"errors"
	"io"

	"github.com/meshnode/meshnode/internal/exec/record"
)

// ErrCombine is returned for a Config whose partitions no combiner can print.
var ErrCombine = errors.New("there is no combiner of records that are unsorted, or whose keys do not say which partition they belong to")

// Checker is a writer that passes records on for as long as they are in the
// order of their ranks and belong to one partition. It tells whether a program
// that reads sorted records, a combiner, kept what makes them mergeable.
type Checker struct {
	w       io.Writer
	cfg     Config
	part    int
	records cutter
	last    record.Record // the key and the order before
	begun   bool
	err     error
}

// NewChecker passes records of partition part of c on to w one by one. It must
// be closed. It fails if c cannot be, and with ErrCombine unless c sorts its
// records and has a Hash or a Range: only these know a record's partition by its
// key alone, whoever printed it.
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

// Write takes bytes of records, cut anywhere. It fails with record.ErrTooLong,
// with ErrOrder, with ErrPartition, or as the writer behind it does.
func (c *Checker) Write(p []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	var n int
	n, c.err = c.records.write(p, c.pass)
	return n, c.err
}

// Close passes on a last line that has no newline. It fails as Write does, and
// with record.ErrMalformed for a last pair that was cut.
func (c *Checker) Close() error {
	if c.err == nil {
		c.err = c.records.end(c.pass)
	}
	return c.err
}

func (c *Checker) pass(data []byte) error {
	key, order := c.cfg.Format.Rank(data)
	now := record.Record{Key: key, Order: order}
	if above := record.Compare(c.last, now); !c.begun || above != 0 {
		if c.begun && above > 0 {
			return ErrOrder
		}
		if c.cfg.Partition.of(key, order, 0, c.cfg.Partitions) != c.part {
			return ErrPartition
		}
		c.begun = true
		c.last.Key, c.last.Order = append(c.last.Key[:0], key...), append(c.last.Order[:0], order...)
	}
	_, err := c.w.Write(data)
	return err
}
