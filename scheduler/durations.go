package scheduler

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// maxDurations bounds the samples of a distribution. The latest ones are enough to detect slow
// tasks.
const maxDurations = 1024

// durations is the distribution of the run times in a stage.
type durations struct {
	timing.Average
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
		d.recent[d.N%maxDurations] = took
	}
	d.Average.Add(took)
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
