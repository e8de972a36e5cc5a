package task

import (
	"io"

	"github.com/meshnode/meshnode/storage"
)

// judgedOutput is how much of an output tells whether it is text.
const judgedOutput = 8 << 10

// isFollowed reports whether what the task gives, text of a program, stands before
// what other tasks give: then its last line must end, or it would run together with
// the first of the next. The very last one stays as the program printed it.
func (t *running) isFollowed() bool {
	s := t.stage
	return len(s.Steps) > 0 && !s.Pairs && t.w.Task.Index+1 < s.Tasks && t.isStreaming(&s.Steps[len(s.Steps)-1])
}

// lastLine remembers how an output begins and ends.
type lastLine struct {
	w    io.Writer
	head []byte
	last byte
}

func (l *lastLine) Write(p []byte) (int, error) {
	if room := judgedOutput - len(l.head); room > 0 {
		l.head = append(l.head, p[:min(room, len(p))]...)
	}
	if len(p) > 0 {
		l.last = p[len(p)-1]
	}
	return l.w.Write(p)
}

// end adds the newline that text lacks. An image, or what was packed, has no lines.
func (l *lastLine) end() error {
	if len(l.head) == 0 || l.last == '\n' || storage.IsBinary(l.head) {
		return nil
	}
	_, err := l.w.Write([]byte{'\n'})
	return err
}
