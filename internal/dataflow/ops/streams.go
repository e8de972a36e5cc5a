package ops

import (
	"bytes"
	"fmt"
	"io"
	"iter"

	"github.com/meshnode/meshnode/internal/dataflow/record"
)

// cancelReader fails once ended returns an error.
type cancelReader struct {
	ended func() error
	r     io.Reader
}

func (u cancelReader) Read(p []byte) (int, error) {
	if err := u.ended(); err != nil {
		return 0, err
	}
	return u.r.Read(p)
}

// cancelWriter fails once ended returns an error.
type cancelWriter struct {
	ended func() error
	w     io.Writer
}

func (u cancelWriter) Write(p []byte) (int, error) {
	if err := u.ended(); err != nil {
		return 0, err
	}
	return u.w.Write(p)
}

// source reads the records of a stream and counts them.
type source struct {
	name string // identifies the stream in errors; empty if there is only one
	in   *record.Reader
	n    int64 // records read
}

func newSource(name string, f format, r io.Reader) *source {
	return &source{name: name, in: record.NewReader(record.Format(f), r)}
}

// next returns the next record, valid until the next call, or io.EOF.
func (s *source) next() (record.Record, error) {
	r, err := s.in.Next()
	if err == io.EOF { // readers return io.EOF unwrapped
		return r, err
	}
	s.n++
	if err != nil {
		return r, s.fail(err)
	}
	return r, nil
}

// all yields the remaining records, followed by the error if there is one. Each record is valid
// until the next.
func (s *source) all() iter.Seq2[record.Record, error] {
	return func(yield func(record.Record, error) bool) {
		var r record.Record
		for {
			err := s.in.Scan(&r)
			if err == io.EOF { // readers return io.EOF unwrapped
				return
			}
			if s.n++; err != nil {
				yield(r, s.fail(err))
				return
			}
			if !yield(r, nil) {
				return
			}
		}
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

// same reports whether key is the key of the current run.
func (r *runs) same(key []byte) bool { return bytes.Equal(r.key, key) }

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
