package shipped

import (
	"bytes"
	"io"
	"sync"
)

// logRouter passes what a worker prints to the log of its current call. It drops what the worker
// prints between calls.
type logRouter struct {
	ended chan struct{} // receives a token at each endOfLog

	mu      sync.Mutex
	to      io.Writer
	held    []byte // the start of what may be endOfLog
	unended bool   // the last line written has no newline
}

func newLogRouter() *logRouter { return &logRouter{ended: make(chan struct{}, 1)} }

// attach starts the log of a call, or ends it if to is nil.
func (l *logRouter) attach(to io.Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.to, l.unended = to, false
}

// finish appends the function's own log to the call's, on a line of its own.
func (l *logRouter) finish(log []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unended {
		l.forward([]byte("\n"))
	}
	l.forward(log)
	l.to = nil
}

// Write implements io.Writer and never fails.
func (l *logRouter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rest := append(l.held, p...)
	for {
		before, after, found := bytes.Cut(rest, []byte(endOfLog))
		if !found {
			break
		}
		l.forward(before)
		select {
		case l.ended <- struct{}{}:
		default:
		}
		rest = after
	}
	hold := bytes.LastIndexByte(rest, endOfLog[0])
	if hold < 0 || !bytes.HasPrefix([]byte(endOfLog), rest[hold:]) {
		hold = len(rest)
	}
	l.forward(rest[:hold])
	l.held = bytes.Clone(rest[hold:])
	return len(p), nil
}

func (l *logRouter) forward(p []byte) {
	if l.to != nil && len(p) > 0 {
		_, _ = l.to.Write(p) // a failing log does not fail the call
		l.unended = p[len(p)-1] != '\n'
	}
}
