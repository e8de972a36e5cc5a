package subprocess

import (
	"slices"
	"sync"
	"time"
)

// idleList keeps processes warm between their tasks. A process leaves it exactly once: either take
// returns it, or the list stops it. It is safe for concurrent use.
type idleList[P any] struct {
	timeout time.Duration
	stop    func(P) // is called with mu held, so it must not wait for the process

	mu      sync.Mutex
	entries []idleEntry[P] // least recently used first
}

type idleEntry[P any] struct {
	process P
	timer   *time.Timer
}

// put keeps a process until it is taken or has been idle for too long.
func (l *idleList[P]) put(process P) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var timer *time.Timer
	timer = time.AfterFunc(l.timeout, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if i := slices.IndexFunc(l.entries, func(e idleEntry[P]) bool { return e.timer == timer }); i >= 0 {
			l.stop(l.remove(i))
		}
	})
	l.entries = append(l.entries, idleEntry[P]{process, timer})
}

// take removes and returns the most recently used process that matches.
func (l *idleList[P]) take(matches func(P) bool) (process P, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, e := range slices.Backward(l.entries) {
		if matches(e.process) {
			return l.remove(i), true
		}
	}
	return process, false
}

// trim stops the least recently used processes until at most n remain.
func (l *idleList[P]) trim(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.entries) > max(0, n) {
		l.stop(l.remove(0))
	}
}

// remove removes an entry. The caller must hold mu.
func (l *idleList[P]) remove(i int) P {
	e := l.entries[i]
	e.timer.Stop()
	l.entries = slices.Delete(l.entries, i, i+1)
	return e.process
}
