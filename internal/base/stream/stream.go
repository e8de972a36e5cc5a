// Package stream adapts and observes the standard streams of programs.
//
// A [HeadTail] is safe for concurrent use, and the other types are not.
package stream

import (
	"bytes"
	"context"
	"io"
)

// Func adapts a function to io.Reader or io.Writer.
type Func func([]byte) (int, error)

func (f Func) Read(p []byte) (int, error)  { return f(p) }
func (f Func) Write(p []byte) (int, error) { return f(p) }

// Sink adapts a function that consumes all of its argument to io.Writer.
type Sink func([]byte) error

func (s Sink) Write(p []byte) (int, error) { return len(p), s(p) }

// Fail returns a stream whose calls fail with err.
func Fail(err error) Func { return func([]byte) (int, error) { return 0, err } }

// UntilDone makes a Read or Write method fail once ctx is done, which stops code that only reads and
// writes.
func UntilDone(ctx context.Context, do Func) Func {
	return func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return do(p)
	}
}

// MapError passes the errors of a Read or Write method, other than io.EOF, through convert.
func MapError(do Func, convert func(error) error) Func {
	return func(p []byte) (int, error) {
		n, err := do(p)
		if err != nil && err != io.EOF { // readers return io.EOF unwrapped
			err = convert(err)
		}
		return n, err
	}
}

// Sized is a reader that knows how many bytes it will return, as an io.SectionReader does.
type Sized struct {
	io.Reader
	Length int64
}

// Size returns the length, which is not positive if it is unknown.
func (s Sized) Size() int64 { return s.Length }

// WithCloser returns a stream that reads from r and closes c.
func WithCloser(r io.Reader, c io.Closer) io.ReadCloser {
	return struct {
		io.Reader
		io.Closer
	}{r, c}
}

// Counter counts the bytes that are written to W.
type Counter struct {
	W io.Writer
	N int64
}

func (c *Counter) Write(p []byte) (int, error) {
	n, err := c.W.Write(p)
	c.N += int64(n)
	return n, err
}

// Lines splits a stream into lines, and passes the start of each to a function.
type Lines struct {
	Limit int               // longer lines are truncated
	Each  func(line []byte) // gets no newline, and must not retain the line
	line  []byte            // the current incomplete line
}

// Write implements io.Writer and never fails.
func (l *Lines) Write(p []byte) (int, error) {
	for piece := range bytes.Lines(p) {
		piece, ended := bytes.CutSuffix(piece, []byte("\n"))
		l.line = append(l.line, piece[:min(len(piece), l.Limit-len(l.line))]...)
		if ended {
			l.Each(l.line)
			l.line = l.line[:0]
		}
	}
	return len(p), nil
}
