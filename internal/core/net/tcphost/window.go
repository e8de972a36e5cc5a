package tcphost

import (
	"math"
	"time"
)

const (
	// minWindow is the credit with which the yamux protocol starts a stream.
	minWindow = 256 << 10
	// maxWindow bounds the unread data of a stream. It fills 1 Gbit/s at a round trip of 100 ms.
	maxWindow = 16 << 20
	// maxOpeningWindow bounds the window of a bulk stream whose reader has yet to show its pace.
	maxOpeningWindow = 4 << 20
	// openingMemory is about how long a connection's pace sizes its new bulk streams.
	openingMemory = 5 * time.Second
	// readerDelay is added to the round trip, for a reader or a writer that is scheduled late.
	readerDelay = 2 * time.Millisecond
)

// fading is a number of bytes that decays exponentially.
type fading struct {
	bytes float64
	at    time.Time
}

// advance lets the bytes decay until now, by a factor of e in each lifetime.
func (f *fading) advance(now time.Time, lifetime time.Duration) {
	f.bytes *= math.Exp(-now.Sub(f.at).Seconds() / lifetime.Seconds())
	f.at = now
}

// demand estimates the window that some readers need: what they consume in three round trips. A window
// that limits them thus doubles in each round trip, and that of a slow reader or link stays small.
type demand struct{ recent fading }

// add records that n bytes were read, and returns the window.
func (d *demand) add(now time.Time, n int, rtt time.Duration) int {
	d.recent.advance(now, (rtt+readerDelay)*3/2)
	d.recent.bytes += float64(n)
	return int(min(max(2*d.recent.bytes, minWindow), maxWindow))
}

// memory is the part of a resource scope in which a stream reserves its window.
type memory interface {
	ReserveMemory(size int, priority uint8) error
	Done()
}

// growthPriority lets windows grow into half of a scope's memory. The rest is for new streams.
const growthPriority = 128

// window is the receiver's account of one stream. Always unread <= reserved <= maxWindow.
type window struct {
	demand   demand
	opening  int // the size to which the window grows with the stream's first write, or 0
	credit   int // bytes that were granted and have not arrived
	unread   int // bytes that were granted and have not been read
	reserved int // yamux reserves the first minWindow bytes, and memory holds the rest
	memory   memory
}

func newWindow(m memory) *window {
	return &window{credit: minWindow, unread: minWindow, reserved: minWindow, memory: m}
}

// grant returns the credit that brings the window to a size, or as near as the memory allows. It
// returns 0 while that is too little to be worth a frame.
func (w *window) grant(size int) int {
	worthAFrame := func(size int) bool { return size-w.unread >= max(size/4, minWindow/2) }
	if size > w.reserved && worthAFrame(size) {
		if w.memory.ReserveMemory(size-w.reserved, growthPriority) == nil {
			w.reserved = size
		}
	}
	size = min(size, w.reserved)
	if !worthAFrame(size) {
		return 0
	}

	more := size - w.unread
	w.unread += more
	w.credit += more
	return more
}
