package scheduler

import (
	"math"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// average is the mean of durations.
type average struct {
	sum time.Duration
	n   int
}

// add adds a duration, which may come from a peer. The sum saturates, because an overflow would
// produce negative estimates that other nodes reject.
func (a *average) add(d time.Duration) {
	d = min(max(d, 0), protocol.MaxEstimate)
	a.sum += min(d, math.MaxInt64-a.sum)
	a.n++
}

func (a average) mean() time.Duration {
	if a.n == 0 {
		return 0
	}
	return a.sum / time.Duration(a.n)
}

// maxDurations bounds the samples of a distribution. The latest ones are enough to detect slow
// tasks.
const maxDurations = 1024

// durations is the distribution of the run times in a stage.
type durations struct {
	average
	recent []time.Duration // a ring buffer once it is full
	sorted []time.Duration // a sorted cache of recent; nil if out of date
}

// runTimes holds the run times of a job's finished tasks, by stage. Its length never changes, so the
// parts of a coordinator can share it.
type runTimes []durations

func (d *durations) add(took time.Duration) {
	took = min(max(took, 0), protocol.MaxEstimate) // its multiples must not overflow
	if len(d.recent) < maxDurations {
		d.recent = append(d.recent, took)
	} else {
		d.recent[d.n%maxDurations] = took
	}
	d.average.add(took)
	d.sorted = nil
}

// quantile returns the q-quantile of the recent samples, or 0 without samples.
func (d *durations) quantile(q float64) time.Duration {
	if len(d.recent) == 0 {
		return 0
	}
	if d.sorted == nil {
		d.sorted = slices.Sorted(slices.Values(d.recent))
	}
	return d.sorted[min(int(q*float64(len(d.sorted))), len(d.sorted)-1)]
}
