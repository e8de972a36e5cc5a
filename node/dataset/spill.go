package dataset

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// spillBytes is the memory for the values of one key. Further values go to disk.
const spillBytes = 8 << 20

// spill buffers the values of one key, so that they can be read repeatedly.
type spill[W any] struct {
	scratch func() (*os.File, error)
	codec   codec[W]
	limit   int // overrides spillBytes

	held []W
	file *os.File
	size int64 // bytes in file
}

// fill replaces the buffered values with the rest of a group.
func (s *spill[W]) fill(c *cursor, key []byte) error {
	clear(s.held)
	s.held, s.size = s.held[:0], 0
	limit, bytes := cmp.Or(s.limit, spillBytes), 0
	for c.at(key) && bytes <= limit {
		w, err := s.codec.decode(c.rec.Value)
		if err != nil {
			return err
		}
		s.held = append(s.held, w)
		bytes += len(c.rec.Value) + valueCost
		c.next()
	}
	if !c.at(key) {
		return c.err
	}
	return s.overflow(c, key)
}

// valueCost is the approximate memory overhead of a value.
const valueCost = 32

// overflow writes the rest of a group to disk.
func (s *spill[W]) overflow(c *cursor, key []byte) (err error) {
	if s.file == nil {
		if s.file, err = s.scratch(); err != nil {
			return err
		}
	}
	end := io.NewOffsetWriter(s.file, 0)
	to := record.NewWriter(record.Pairs, end)
	for c.at(key) {
		if err := to.Write(record.Record{Value: c.rec.Value}); err != nil {
			return fmt.Errorf("spilling the values of a key: %w", err)
		}
		c.next()
	}
	if err = to.Flush(); err == nil {
		s.size, err = end.Seek(0, io.SeekCurrent)
	}
	if err != nil {
		return fmt.Errorf("spilling the values of a key: %w", err)
	}
	return c.err
}

// each calls f with every buffered value.
func (s *spill[W]) each(r *run, f func(W) error) error {
	if err := emitAll(s.held, f); err != nil || s.size == 0 {
		return err
	}
	return decodeEach(r, record.NewReader(record.Pairs, io.NewSectionReader(s.file, 0, s.size)), valueRecords(s.codec), f)
}

func (s *spill[W]) close() {
	if s.file != nil {
		_ = s.file.Close() // the file is unlinked, so nothing remains
	}
}
