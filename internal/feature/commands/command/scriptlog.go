package command

import (
	"bytes"
	"io"
	"sync"
)

// maxHeldLine is the length at which an unfinished line enters a script's log anyway.
const maxHeldLine = 4 << 10

// scriptLog joins a script's two streams, so that they do not mix within a line.
type scriptLog struct {
	w io.Writer

	mu   sync.Mutex
	open *lineWriter // the stream whose unfinished line ends the log, or nil
}

// lineWriter is one stream of a scriptLog. It passes on whole lines, because unbuffered Python writes each word
// separately. A line with a carriage return is a progress bar, which may not end for hours, and is not held.
type lineWriter struct {
	log     *scriptLog
	held    []byte
	redraws bool // the current line has a carriage return
}

func (l *lineWriter) Write(p []byte) (int, error) {
	l.held = append(l.held, p...)
	n := bytes.LastIndexByte(l.held, '\n') + 1
	if bytes.IndexByte(l.held[n:], '\r') >= 0 {
		l.redraws = true
	} else if n > 0 {
		l.redraws = false
	}
	if l.redraws || len(l.held)-n >= maxHeldLine {
		n = len(l.held)
	}

	err := l.log.add(l, l.held[:n])
	l.held = append(l.held[:0], l.held[n:]...)
	return len(p), err
}

// flush ends an unfinished line. Both streams must have ended.
func (l *lineWriter) flush() {
	if len(l.held) > 0 || l.log.open == l {
		_, _ = l.Write([]byte{'\n'}) // the report that follows detects a failure
	}
}

// add writes the text of one stream, and first ends the line of the other.
func (s *scriptLog) add(from *lineWriter, text []byte) error {
	if len(text) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open != nil && s.open != from {
		text = append([]byte{'\n'}, text...)
	}
	s.open = from
	if text[len(text)-1] == '\n' {
		s.open = nil
	}
	_, err := s.w.Write(text)
	return err
}
