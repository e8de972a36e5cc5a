package backlog

import "time"

// Waiting counts the calls of one Go function that no node has started.
type Waiting struct {
	Ready   int
	Delayed int       // by a start time, a backoff or another job
	Since   time.Time // since when the oldest ready one has been ready; zero without one
}

// Add counts the calls of one job, which are or will be ready from the given time on.
func (w *Waiting) Add(calls int, isReady bool, since time.Time) {
	if !isReady {
		w.Delayed += calls
		return
	}
	w.Ready += calls
	if calls > 0 && (w.Since.IsZero() || since.Before(w.Since)) {
		w.Since = since
	}
}

// Census holds the waiting calls of each function.
type Census map[string]*Waiting

// Of returns the counts of a function.
func (c Census) Of(function string) *Waiting {
	if c[function] == nil {
		c[function] = &Waiting{}
	}
	return c[function]
}

// Census counts the calls of the parked jobs that this node leads.
func (b *Backlog) Census() Census {
	c, leads := Census{}, map[*group]bool{}
	for _, g := range b.leaders.groups {
		leads[g] = b.leaders.leads(g)
	}
	for _, e := range b.parked {
		if e.calls > 0 && leads[e.group] {
			c.Of(e.queue.function).Add(int(e.calls), e.state != asleep, time.UnixMicro(e.since))
		}
	}
	return c
}
