package ops

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
)

const byteOrderMark = "\ufeff"

// File is the part of one input file that a task reads. The caller closes the readers that its
// functions return.
type File struct {
	Name   string
	Offset int64 // of the part, in bytes
	Length int64 // of the part
	Size   int64 // of the whole file

	// Raw and Range read the stored bytes of any part of the file.
	Raw   io.ReaderAt
	Range func(offset, length int64) io.ReadCloser

	Open   func() io.ReadCloser        // returns the lines of the part
	Head   func(n int64) io.ReadCloser // returns the file's first n bytes, or more
	Before func() io.ReadCloser        // returns the lines that precede the part
}

// files returns the files that the task reads. If the task reads the output of another stage or
// step, that stream is returned as one file without a name.
func (t Task) files() ([]File, error) {
	if t.Files != nil {
		return t.Files, nil
	}
	r, err := t.only()
	return []File{{Open: func() io.ReadCloser { return io.NopCloser(r) }}}, err
}

// linesBefore counts the lines that precede the part. It reads all of them, so it is meant for
// error messages and for parts near the start of a file.
func (f File) linesBefore() (int64, error) {
	if f.Offset == 0 {
		return 0, nil
	}
	r := f.Before()
	lines := int64(0)
	_, err := io.Copy(stream.Sink(func(p []byte) error {
		lines += int64(bytes.Count(p, []byte("\n")))
		return nil
	}), r)
	return lines, errors.Join(err, r.Close())
}

// locate adds the file's name to an error. If the error has a line number relative to the part,
// locate converts it to the line number in the whole file.
func (f File) locate(err error) error {
	if at, ok := errors.AsType[*csvfile.LineError](err); ok {
		before, failed := f.linesBefore()
		if failed != nil {
			return errors.Join(failed, err)
		}
		err = &csvfile.LineError{Line: before + at.Line, Err: at.Err}
	}
	return f.name(err)
}

// name adds the file's name, if it has one, to a non-nil error.
func (f File) name(err error) error {
	if err == nil || f.Name == "" {
		return err
	}
	return fmt.Errorf("%s: %w", f.Name, err)
}

// eachLine calls do with each input line, without its newline. It adds the file name and line
// number to errors.
func (t Task) eachLine(do func(line []byte) error) error {
	files, err := t.files()
	if err != nil {
		return err
	}
	for _, f := range files {
		r, n := f.Open(), int64(0)
		_, err := scanLines(r, '\n', func(line []byte) error {
			n++
			if err := do(line); err != nil {
				return &csvfile.LineError{Line: n, Err: err}
			}
			return nil
		})
		if err := errors.Join(f.locate(err), r.Close()); err != nil {
			return err
		}
	}
	return nil
}
