package resident

import (
	"bytes"
	"io"
	"sync"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// syncMark separates the standard error of consecutive tasks. Standard error has its own pipe, so
// its last lines may otherwise arrive after the frame that ends their task.
const syncMark = "\x00meshnode: sync\x01"

// relay passes a worker's log to one task.
type relay struct {
	synced chan struct{} // receives a token at each syncMark

	mu      sync.Mutex
	to      io.Writer
	held    []byte // the start of what may be syncMark
	midLine bool
}

func newRelay(to io.Writer) *relay { return &relay{to: to, synced: make(chan struct{}, 1)} }

// Write receives standard error, and never fails.
func (r *relay) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rest := append(r.held, p...)
	for {
		before, after, found := bytes.Cut(rest, []byte(syncMark))
		if !found {
			break
		}
		r.forward(before)
		lifetime.Signal(r.synced)
		rest = after
	}
	hold := bytes.LastIndexByte(rest, syncMark[0])
	if hold < 0 || !bytes.HasPrefix([]byte(syncMark), rest[hold:]) {
		hold = len(rest)
	}
	r.forward(rest[:hold])
	r.held = bytes.Clone(rest[hold:])
	return len(p), nil
}

// sync waits for syncMark or the worker's exit. It then ends the log's last line, so that a counter
// in the next frame is on a line of its own.
func (r *relay) sync(exited <-chan struct{}) {
	select {
	case <-r.synced:
	case <-exited:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.midLine {
		r.forward([]byte("\n"))
	}
}

// forward writes to the task's log. The caller must hold mu.
func (r *relay) forward(p []byte) {
	if len(p) > 0 {
		_, _ = r.to.Write(p) // a failing observer does not fail the task
		r.midLine = p[len(p)-1] != '\n'
	}
}

// writeFrame receives the payload of frameLog.
func (r *relay) writeFrame(p []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forward(p)
	return nil
}
