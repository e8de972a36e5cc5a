package task

import (
	"io"

	"github.com/meshnode/meshnode/storage"
)

// sniffLen is how much of an output is examined to decide whether it is text.
const sniffLen = 8 << 10

// isFollowed reports whether the task's output is program text that precedes another task's output.
// Its last line must then end in a newline, or it would merge with the next task's first line. The
// output of the last task is left unchanged.
func (a *assignment) isFollowed() bool {
	s := a.stage
	isLastTask := a.w.Task.Index+1 >= s.Tasks
	if isLastTask || s.Pairs || len(s.Steps) == 0 {
		return false
	}
	return a.isStreaming(&s.Steps[len(s.Steps)-1])
}

// lastLine records the first bytes and the last byte of an output.
type lastLine struct {
	w    io.Writer
	head []byte
	last byte
}

func (l *lastLine) Write(p []byte) (int, error) {
	if room := sniffLen - len(l.head); room > 0 {
		l.head = append(l.head, p[:min(room, len(p))]...)
	}
	if len(p) > 0 {
		l.last = p[len(p)-1]
	}
	return l.w.Write(p)
}

// end appends a newline to text that lacks one. Binary output, such as an image or compressed data,
// is left unchanged.
func (l *lastLine) end() error {
	if len(l.head) == 0 || l.last == '\n' || storage.IsBinary(l.head) {
		return nil
	}
	_, err := l.w.Write([]byte{'\n'})
	return err
}
