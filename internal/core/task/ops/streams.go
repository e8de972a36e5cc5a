package ops

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// pieceSize is the size of I/O buffers.
const pieceSize = 64 << 10

// output buffers what an operation writes. Run flushes it once the operation has succeeded.
type output struct {
	w   io.Writer
	buf []byte // an operation may append to it, and then calls drain
}

// drain flushes the buffer if it is full.
func (o *output) drain() error {
	if len(o.buf) < pieceSize {
		return nil
	}
	return o.flush()
}

func (o *output) flush() (err error) {
	if len(o.buf) > 0 {
		_, err = o.w.Write(o.buf)
	}
	o.buf = o.buf[:0]
	return err
}

func (o *output) Write(p []byte) (int, error) {
	o.buf = append(o.buf, p...)
	return len(p), o.drain()
}

// record writes a record.
func (o *output) record(f record.Format, r record.Record) error {
	if err := f.Check(r); err != nil {
		return err
	}
	o.buf = f.Append(o.buf, r)
	return o.drain()
}

// line writes a line, which must not have its newline.
func (o *output) line(text []byte) error {
	if len(text) >= record.Max {
		return record.ErrTooLong
	}
	o.buf = append(append(o.buf, text...), '\n')
	return o.drain()
}

// errEnough ends a loop over the input without a failure.
var errEnough = errors.New("the rest of the input is not needed")

// unplaced marks an error, which may be nil, so that source.each does not add a record's position.
func unplaced(err error) error {
	if err == nil {
		return nil
	}
	return unplacedError{err}
}

type unplacedError struct{ error }

// source reads the records of a stream and counts them.
type source struct {
	name string // identifies the stream in errors; empty if there is only one
	in   *record.Reader
	n    int64 // records read
}

func newSource(name string, f record.Format, r io.Reader) *source {
	return &source{name: name, in: record.NewReader(f, r)}
}

// each calls do with each remaining record, until it returns an error or errEnough. A record is valid
// only during the call. Errors get the record's position.
func (s *source) each(do func(record.Record) error) error {
	var r record.Record
	for {
		err := s.in.Scan(&r)
		if err == io.EOF { // readers return io.EOF unwrapped
			return nil
		}
		s.n++
		if err == nil {
			err = do(r)
		}
		if err == nil {
			continue
		}
		if general, ok := errors.AsType[unplacedError](err); ok {
			return general.error
		}
		if errors.Is(err, errEnough) {
			return nil
		}
		return s.fail(err)
	}
}

// fail adds the current record's position to err.
func (s *source) fail(err error) error {
	if s.name == "" {
		return fmt.Errorf("record %d: %w", s.n, err)
	}
	return fmt.Errorf("%s, record %d: %w", s.name, s.n, err)
}

// runs detects where the key changes in sorted records.
type runs struct {
	key     []byte
	started bool
}

// endsBefore reports whether a run is in progress that key does not continue.
func (r *runs) endsBefore(key []byte) bool { return r.started && !bytes.Equal(r.key, key) }

// next reports whether key begins a new run. It returns an error if the keys are not ascending.
func (r *runs) next(key []byte) (begins bool, err error) {
	if r.started {
		switch c := bytes.Compare(r.key, key); {
		case c == 0:
			return false, nil
		case c > 0:
			return false, fmt.Errorf("the key %.40q follows %.40q: the input must be sorted by key", key, r.key)
		}
	}
	r.started = true
	r.key = append(r.key[:0], key...)
	return true, nil
}

// advance is like next, but first calls end if key ends the current run.
func (r *runs) advance(key []byte, end func() error) (err error) {
	if r.endsBefore(key) {
		err = end()
	}
	if err == nil {
		_, err = r.next(key)
	}
	return err
}
