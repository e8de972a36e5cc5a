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

	// keeps, if set, names what a process keeps for later tasks, or returns "". Of the processes with one such
	// name, the most recently used stays longer by the extension.
	keeps     func(P) string
	extension time.Duration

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
	extended := false
	timer = time.AfterFunc(l.timeout, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		switch i := slices.IndexFunc(l.entries, func(e idleEntry[P]) bool { return e.timer == timer }); {
		case i < 0:
		case !extended && l.isLastToKeep(i):
			extended = true
			timer.Reset(l.extension)
		default:
			l.stop(l.remove(i))
		}
	})
	l.entries = append(l.entries, idleEntry[P]{process, timer})
}

// isLastToKeep reports whether an entry keeps something that no later one does. The caller must hold mu.
func (l *idleList[P]) isLastToKeep(i int) bool {
	if l.keeps == nil {
		return false
	}
	name := l.keeps(l.entries[i].process)
	return name != "" && !slices.ContainsFunc(l.entries[i+1:], func(e idleEntry[P]) bool { return l.keeps(e.process) == name })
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
