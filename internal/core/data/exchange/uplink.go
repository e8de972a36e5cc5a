package exchange

import (
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// turnBytes is how much the foreground sends for each chunk of the background, which therefore
	// gets an eighth of a busy uplink.
	turnBytes = 7 * slowChunk
	// maxTurns limits the turns that the background may save up.
	maxTurns = 8
	// maxYield is the longest wait for a turn. It keeps a background transfer well within its
	// client's timeouts when the foreground is slow or stalled.
	maxYield = 250 * time.Millisecond
)

// uplink divides this node's sending between foreground responses, which tasks and readers wait for,
// and background ones. The foreground never waits here. The background waits only while there are
// foreground responses, to any peer. An uplink is safe for concurrent use.
type uplink struct {
	turns chan struct{} // each lets the background send one chunk

	mu         sync.Mutex
	foreground int           // responses in progress
	idle       chan struct{} // closed when foreground returns to zero
	bytes      int           // sent by the foreground since the last turn
}

func newUplink() *uplink { return &uplink{turns: make(chan struct{}, maxTurns)} }

// begin records a foreground response, until end is called.
func (u *uplink) begin() (end func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.foreground++; u.foreground == 1 {
		u.idle = make(chan struct{})
	}
	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		if u.foreground--; u.foreground == 0 {
			close(u.idle)
		}
	}
}

// sent records n bytes of a foreground response.
func (u *uplink) sent(n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for u.bytes += n; u.bytes >= turnBytes; u.bytes -= turnBytes {
		lifetime.Signal(u.turns)
	}
}

// yield waits until the background may send, and reports whether it may send only slowChunk bytes.
func (u *uplink) yield() (limited bool) {
	u.mu.Lock()
	foreground, idle := u.foreground, u.idle
	u.mu.Unlock()
	if foreground == 0 {
		return false
	}
	select {
	case <-idle:
	case <-u.turns:
	case <-time.After(maxYield):
	}
	return true
}
