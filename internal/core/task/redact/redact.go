// Package redact removes secret values from a stream of log output.
//
// It guards against accidents, such as a shell trace. A program that encodes a value before printing
// it defeats it. A [Writer] is safe for concurrent use.
package redact

import (
	"io"
	"slices"
	"strings"
	"sync"
)

// Mark replaces each run of redacted bytes.
const Mark = "***"

// minLine is the length from which one line of a multi-line value is redacted by itself. Shorter
// lines, such as the braces of a JSON document, would match ordinary output.
const minLine = 8

// Writer replaces the given values in the data that passes through it. Its output does not depend
// on how the data is divided into writes, because it holds back an ending that may be the start of
// a value. It also finds a value that color codes or line breaks interrupt, and keeps those.
type Writer struct {
	w        io.Writer
	patterns [][]byte

	mu      sync.Mutex
	held    []byte // never begins inside a color code
	hidden  []bool // for each byte of held, whether it is known to belong to a value
	written int    // how many bytes of held were written, and are kept because a wrapped value may start in them
	marked  bool   // the last byte that was written was redacted
}

// NewWriter returns a Writer that writes to w. The caller must call Flush after the last write.
func NewWriter(w io.Writer, values []string) *Writer {
	var patterns []string
	for _, v := range values {
		patterns = append(patterns, v, strings.TrimSpace(v))
		for line := range strings.Lines(v) { // programs indent or prefix the lines of what they print
			if line = strings.TrimSpace(line); len(line) >= minLine {
				patterns = append(patterns, line)
			}
		}
	}
	slices.Sort(patterns)
	out := &Writer{w: w}
	for _, p := range slices.Compact(patterns) {
		if p != "" {
			out.patterns = append(out.patterns, []byte(p))
		}
	}
	return out
}

// String returns text without the values.
func String(text string, values []string) string {
	var b strings.Builder
	w := NewWriter(&b, values)
	_, _ = io.WriteString(w, text) // a strings.Builder never fails
	_ = w.Flush()
	return b.String()
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
	if len(w.patterns) == 0 {
		return w.w.Write(p)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.held = append(w.held, p...)
	w.hidden = append(w.hidden, make([]bool, len(p))...)
	needed, decided := w.scan()
	if err := w.release(decided, needed); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Flush writes the bytes that were held back.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.release(len(w.held), len(w.held))
}

// Holding reports whether any bytes are held back.
func (w *Writer) Holding() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.held) > w.written
}

// scan marks the held bytes that belong to a value. It returns the offset of the first one that later scans
// need, and how many of them no further data can change.
func (w *Writer) scan() (needed, decided int) {
	needed = len(w.held)
	decided = len(w.held)
	for _, v := range views(w.held) {
		for _, p := range w.patterns {
			v.hide(p, w.hidden)
			decided = min(decided, v.undecided(p))
			if isWrappable(p) {
				begun, undecided := v.hideWrapped(p, w.hidden)
				needed = min(needed, begun)
				decided = min(decided, undecided)
			}
		}
	}
	decided = max(outsideCode(w.held, decided), w.written)
	return outsideCode(w.held, min(needed, decided)), decided
}

// release writes the held bytes before the offset decided, and forgets those before the offset needed.
func (w *Writer) release(decided, needed int) error {
	out := make([]byte, 0, decided-w.written)
	for i := w.written; i < decided; i++ {
		switch {
		case !w.hidden[i]:
			out = append(out, w.held[i])
		case !w.marked:
			out = append(out, Mark...)
		}
		w.marked = w.hidden[i]
	}
	w.held = slices.Delete(w.held, 0, needed)
	w.hidden = slices.Delete(w.hidden, 0, needed)
	w.written = decided - needed
	if len(out) == 0 {
		return nil
	}
	_, err := w.w.Write(out)
	return err
}
