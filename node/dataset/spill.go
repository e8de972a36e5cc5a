package dataset

import (
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/dataflow/record"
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
	limit, bytes := s.limit, 0
	if limit == 0 {
		limit = spillBytes
	}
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
func (s *spill[W]) each(f func(W) error) error {
	for _, w := range s.held {
		if err := f(w); err != nil {
			return err
		}
	}
	if s.size == 0 {
		return nil
	}
	in := record.NewReader(record.Pairs, io.NewSectionReader(s.file, 0, s.size))
	for {
		rec, err := in.Next()
		if err == io.EOF { // readers return io.EOF unwrapped
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading the values of a key: %w", err)
		}
		w, err := s.codec.decode(rec.Value)
		if err != nil {
			return err
		}
		if err := f(w); err != nil {
			return err
		}
	}
}

func (s *spill[W]) close() {
	if s.file != nil {
		_ = s.file.Close() // the file is unlinked, so nothing remains
	}
}
