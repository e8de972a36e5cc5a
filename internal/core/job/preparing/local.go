// Package preparing tracks what workers fetch and unpack before a job's commands start, and how far its functions
// say that they have come.
//
// A worker records that in a [Local], which is safe for concurrent use, and sends it with its heartbeats. A
// coordinator collects it in a [Reports] for each job, which is not.
package preparing

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// maxLeft bounds the estimate for work that has nearly stalled.
const maxLeft = 1000 * time.Hour

// stallTimeout is how long a run counts as fetching without a report. A stuck one must not keep its job uncommitted.
const stallTimeout = time.Minute

// Local holds the preparations of this node's runs. The zero value is ready to use.
type Local struct {
	mu   sync.Mutex // also guards the runs
	runs map[*Run]bool
}

// Run is one run of a task.
type Run struct {
	local *Local
	job   protocol.CID
	steps map[string]step // by what they prepare

	reported time.Time // when it began or last reported progress
	prepared bool
	progress protocol.Progress
}

// step is one preparation of a run.
type step struct {
	began       time.Time
	first       int64 // the bytes in the first report, which say nothing about the speed
	done, total int64
}

// Begin adds a run, which the caller must end.
func (l *Local) Begin(job protocol.CID) *Run {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.runs == nil {
		l.runs = map[*Run]bool{}
	}
	r := &Run{local: l, job: job, reported: time.Now()}
	l.runs[r] = true
	return r
}

// End removes the run, even if it has not finished its preparations.
func (r *Run) End() {
	r.local.mu.Lock()
	defer r.local.mu.Unlock()
	delete(r.local.runs, r)
}

// Preparing implements task.Observer. Concurrent reports may overtake each other, so progress toward the same total
// never falls.
func (r *Run) Preparing(what string, done, total int64) {
	r.local.mu.Lock()
	defer r.local.mu.Unlock()
	if r.steps == nil {
		r.steps = map[string]step{}
	}

	r.reported = time.Now()
	s, known := r.steps[what]
	if !known {
		s = step{began: r.reported, first: done}
	}
	if total == s.total {
		done = max(done, s.done)
	}
	s.done = max(0, done)
	s.total = total
	r.steps[what] = s
}

// Prepared implements task.Observer.
func (r *Run) Prepared() {
	r.local.mu.Lock()
	defer r.local.mu.Unlock()
	r.prepared = true
}

// Report implements task.Observer.
func (r *Run) Report(p protocol.Progress) {
	r.local.mu.Lock()
	defer r.local.mu.Unlock()
	r.progress = protocol.Progress{Done: max(0, p.Done), Total: max(0, p.Total)}
}

// Progress returns the sums of what the runs of each job have reported.
func (l *Local) Progress() map[protocol.CID]protocol.Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	sums := map[protocol.CID]protocol.Progress{}
	for r := range l.runs {
		sums[r.job] = sums[r.job].Plus(r.progress)
	}
	return sums
}

// Fetching reports whether the runs of a job still lack their files, and have not stalled. That includes a job whose
// first run is about to begin.
func (l *Local) Fetching(now time.Time, job protocol.CID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	var latest time.Time // runs may wait for the one that fetches
	for r := range l.runs {
		switch {
		case r.job != job:
		case r.prepared:
			return false
		case r.reported.After(latest):
			latest = r.reported
		}
	}
	return latest.IsZero() || now.Sub(latest) < stallTimeout
}

// List returns the unfinished preparations. Of several runs of a job that prepare the same thing, it lists the one
// that is furthest.
func (l *Local) List(now time.Time, self peer.ID) (list []protocol.Preparation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r := range l.runs {
		for what, s := range r.steps {
			if s.done >= s.total {
				continue
			}
			took := max(0, now.Sub(s.began))
			list = append(list, protocol.Preparation{
				Job: r.job, Worker: self, What: protocol.Cut(what, protocol.MaxName),
				Done: s.done, Total: s.total, Took: took, Left: s.left(took),
			})
		}
	}

	slices.SortFunc(list, func(a, b protocol.Preparation) int {
		return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.What, b.What), cmp.Compare(b.Done, a.Done))
	})
	return slices.CompactFunc(list, func(a, b protocol.Preparation) bool { return a.Job == b.Job && a.What == b.What })
}

// left estimates the remaining time from the average speed so far. It returns 0 if that is unknown.
func (s step) left(took time.Duration) time.Duration {
	if s.done <= s.first {
		return 0
	}
	perByte := float64(took) / float64(s.done-s.first)
	return time.Duration(min(perByte*float64(s.total-s.done), float64(maxLeft)))
}
