// Package stream adapts and observes the standard streams of programs.
//
// A [HeadTail] is safe for concurrent use, and [Lines] is not.
package stream

import "bytes"

// Func adapts a function to io.Reader or io.Writer.
type Func func([]byte) (int, error)

func (f Func) Read(p []byte) (int, error)  { return f(p) }
func (f Func) Write(p []byte) (int, error) { return f(p) }

// Sink adapts a function that consumes all of its argument to io.Writer.
type Sink func([]byte) error

func (s Sink) Write(p []byte) (int, error) { return len(p), s(p) }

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
