// Package redact removes secret values from a stream of log output.
//
// It guards against accidents, such as a shell trace. A program that encodes a value before printing
// it defeats it. A [Writer] is safe for concurrent use.
package redact

import (
	"bytes"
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
// a value.
type Writer struct {
	w        io.Writer
	patterns [][]byte

	mu      sync.Mutex
	held    []byte
	covered int  // the leading bytes of held that belong to a value that began before it
	marked  bool // the last byte before held was redacted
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
	if err := w.release(w.undecided()); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Flush writes the bytes that were held back.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.release(len(w.held))
}

// Holding reports whether any bytes are held back.
func (w *Writer) Holding() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.held) > 0
}

// undecided returns the offset of the longest ending of held that more data could complete to a
// value.
func (w *Writer) undecided() int {
	offset := len(w.held)
	for _, p := range w.patterns {
		for i := max(0, len(w.held)-len(p)+1); i < offset; i++ {
			if w.held[i] == p[0] && bytes.HasPrefix(p, w.held[i:]) {
				offset = i
			}
		}
	}
	return offset
}

// release writes the first n held bytes.
func (w *Writer) release(n int) error {
	if n == 0 {
		return nil
	}
	// Values may overlap, so every byte that belongs to any occurrence is redacted.
	ends := make([]int32, n) // the end of the longest value that begins at each offset
	for _, p := range w.patterns {
		for from := 0; from < n; from++ {
			i := bytes.Index(w.held[from:], p)
			if from += i; i < 0 || from >= n {
				break
			}
			ends[from] = max(ends[from], int32(from+len(p)))
		}
	}
	out := make([]byte, 0, n)
	for i, b := range w.held[:n] {
		w.covered = max(w.covered, int(ends[i]))
		switch {
		case i >= w.covered:
			out = append(out, b)
		case !w.marked:
			out = append(out, Mark...)
		}
		w.marked = i < w.covered
	}
	w.held = slices.Delete(w.held, 0, n)
	w.covered = max(0, w.covered-n)
	if len(out) == 0 {
		return nil
	}
	_, err := w.w.Write(out)
	return err
}
