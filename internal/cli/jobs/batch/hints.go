package batch

import (
	"bytes"
	"io"
	"regexp"
)

// maxHints bounds the hints that a hintFilter remembers.
const maxHints = 256

// taskHint matches the advice that a node adds to a task's standard error. The group leaves out a leading path,
// which the error before the hint names too.
var taskHint = regexp.MustCompile(`^(?:hint: (?:/.* is )?(.*\bsandbox\b.*)|meshnode: ((?:the module|the environment|using the) .*))\n`)

// hintFilter passes on the standard error of an array's tasks, with each hint only once. It gets whole lines.
type hintFilter struct {
	to   io.Writer
	seen map[string]bool
}

// Write implements io.Writer.
func (f *hintFilter) Write(p []byte) (int, error) {
	kept := make([]byte, 0, len(p))
	for line := range bytes.Lines(p) {
		if !f.repeats(line) {
			kept = append(kept, line...)
		}
	}
	if _, err := f.to.Write(kept); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *hintFilter) repeats(line []byte) bool {
	m := taskHint.FindSubmatch(line)
	if m == nil {
		return false
	}
	hint := string(m[1]) + string(m[2])
	seen := f.seen[hint]
	if len(f.seen) < maxHints {
		f.seen[hint] = true
	}
	return seen
}
