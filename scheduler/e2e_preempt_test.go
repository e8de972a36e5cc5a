//go:build e2e

package scheduler

import (
	"fmt"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// TestSimulatedPreemption submits random jobs, one at a time, while a sweep runs to its end.
func TestSimulatedPreemption(t *testing.T) {
	for seed := range uint64(2) {
		b := newBatchSim(t, seed, 4+3*int(seed), 4)
		sweep := b.sweep(1000, 1, 8*time.Second)
		for sweep.ended.IsZero() {
			job := []batchJob{{}, {tasks: 3}, {ranks: 3}, {commands: true, tasks: 3}}[b.rng.IntN(4)]
			job.slots, job.length = 1+b.rng.IntN(4), time.Second+b.upTo(20*time.Second)
			before := sweep.stops
			j := b.submit(job)
			b.finish(2*time.Minute, j)
			waited, needed := j.starts[0].Sub(j.submitted), j.slots*max(j.tasks, j.ranks)
			if waited > startWithin || sweep.stops-before > needed || j.stops > 0 {
				t.Fatalf("seed %d: %+v waited for %s, and stopped %d tasks", seed, job, waited, sweep.stops-before)
			}
			b.advance(b.upTo(20 * time.Second))
		}
		if sweep.stops == 0 || len(sweep.starts) != sweep.tasks+sweep.stops {
			t.Errorf("seed %d: the sweep had %d starts and %d stops", seed, len(sweep.starts), sweep.stops)
		}
		b.checkVacant()
		b.finish(time.Second, sweep)
	}
}

// TestSimulatedPreemptionWithFaults relies on the simulator's own checks, and on all jobs ending.
func TestSimulatedPreemptionWithFaults(t *testing.T) {
	for seed := range uint64(4) {
		b := newBatchSim(t, seed, 6, 4)
		b.loss = 0.02
		b.followViews()
		b.sweep(100, 1, 30*time.Second)
		for range 12 {
			b.submit(batchJob{
				tasks: 1 + b.rng.IntN(3), slots: 1 + b.rng.IntN(4), length: b.upTo(20 * time.Second), preemptible: b.rng.IntN(4) == 0,
			})
			b.submit(batchJob{ranks: 2, length: b.upTo(10 * time.Second)})
			if b.rng.IntN(3) == 0 {
				b.disturb()
			}
			b.advance(b.upTo(20 * time.Second))
		}
		if err := b.await(time.Hour); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestSweepGivesWay(t *testing.T) {
	for name, c := range map[string]struct {
		job           batchJob
		sweepSlots    int
		starts, stops int
	}{
		"script":       {job: batchJob{priority: -protocol.MaxPriority}, starts: 1, stops: 1},
		"wide script":  {job: batchJob{slots: 3}, starts: 1, stops: 3},
		"array":        {job: batchJob{tasks: 10}, starts: 10, stops: 10},
		"throttled":    {job: batchJob{tasks: 10, atOnce: 2}, starts: 2, stops: 2},
		"wide sweep":   {job: batchJob{tasks: 4}, sweepSlots: 4, starts: 4, stops: 1},
		"ranks":        {job: batchJob{ranks: 3, slots: 2}, starts: 1, stops: 6},
		"commands":     {job: batchJob{commands: true, tasks: 7}, starts: 7, stops: 7},
		"wide command": {job: batchJob{commands: true, tasks: 3, slots: 2}, starts: 3, stops: 6},
		"preemptible":  {job: batchJob{preemptible: true}},
	} {
		for _, nodes := range []int{3, 4, 13} {
			t.Run(fmt.Sprint(name, "/", nodes), func(t *testing.T) {
				b := newBatchSim(t, uint64(nodes), nodes, 4)
				sweep := b.sweep(1000, c.sweepSlots, time.Hour)
				c.job.length = time.Hour
				b.wantStarts(b.submit(c.job), c.starts, sweep, c.stops)
			})
		}
	}
}
