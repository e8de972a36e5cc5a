package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// These tests concern the jobs in the queue that are no scripts. See batch_sim_test.go for scripts.

// occupy fills every slot with a script, and returns those.
func (b *batchSim) occupy(length time.Duration) *batchJob {
	j := b.submit(batchJob{by: "owner", tasks: len(b.nodes) * b.nodes[0].Slots, length: length})
	b.advance(time.Second)
	return j
}

func (j *batchJob) busyTime() time.Duration { return time.Duration(len(j.starts)) * j.length }

func TestJobsStartInTheOrderOfSubmission(t *testing.T) {
	for seed := range uint64(3) {
		b := newBatchSim(t, seed, 3, 1)
		b.occupy(time.Minute)
		var jobs []*batchJob
		for range 100 {
			jobs = append(jobs, b.submit(batchJob{commands: true, length: time.Second}))
		}
		b.finish(2 * time.Minute)
		b.wantOrder(jobs...)
		if took := jobs[99].starts[0].Sub(jobs[0].starts[0]); took > 35*time.Second {
			t.Errorf("seed %d: 100 tasks of a second took %s to start in three slots", seed, took)
		}
	}
}

func TestJobIsNotBoundBehindALongTask(t *testing.T) {
	b := newBatchSim(t, 1, 2, 1)
	b.submit(batchJob{commands: true, on: "a", length: time.Hour})
	b.submit(batchJob{commands: true, on: "b", length: time.Minute})
	var jobs []*batchJob
	for range 10 {
		jobs = append(jobs, b.submit(batchJob{commands: true, length: time.Second}))
	}
	b.finish(2*time.Minute, jobs...)
	b.wantOrder(jobs...)
}

func TestWaitingJobsRest(t *testing.T) {
	b := newBatchSim(t, 1, 1, 1)
	b.occupy(time.Hour)
	var jobs []*batchJob
	for range 500 {
		jobs = append(jobs, b.submit(batchJob{commands: true, length: time.Hour}))
	}
	b.offers = 0
	if b.advance(time.Minute); b.offers > 30*60 {
		t.Errorf("500 waiting jobs made %d offers in a minute", b.offers)
	}

	b.advance(100 * time.Millisecond)
	for i, j := range jobs {
		if place := j.steward.State(b.now).Place; !j.steward.Resting() || place != i+1 {
			t.Fatalf("job %d has the place %d, and rests: %v", i+1, place, j.steward.Resting())
		}
	}
}

func TestSlowNodeIsNotSwamped(t *testing.T) {
	b := newBatchSim(t, 1, 1, 1)
	b.occupy(time.Hour)
	for range 500 {
		b.submit(batchJob{commands: true, length: time.Hour})
	}
	b.offers = 0
	b.delay = time.Second
	if b.advance(time.Minute); b.offers > 30*60 {
		t.Errorf("500 waiting jobs made %d offers in a minute", b.offers)
	}
}

func TestDelayedJobKeepsItsPlace(t *testing.T) {
	b := newBatchSim(t, 1, 1, 1)
	b.occupy(time.Minute)
	delayed := b.submit(batchJob{commands: true, tasks: 2, length: time.Second, delay: 10 * time.Second})
	for range 100 {
		b.submit(batchJob{commands: true, length: time.Second})
	}
	b.finish(130*time.Second, delayed)
	if first := delayed.starts[0].Sub(b.start); first > 61*time.Second {
		t.Errorf("the first task started after %s, want a minute", first)
	}
	if gap := delayed.starts[1].Sub(delayed.starts[0]); gap < 10*time.Second {
		t.Errorf("the second task started %s after the first, want 10 s", gap)
	}
}

func TestLateBidIdlesNoSlot(t *testing.T) {
	b := newBatchSim(t, 1, 1, 1)
	b.occupy(time.Minute)
	var earlier []*batchJob
	for range 100 {
		earlier = append(earlier, b.submit(batchJob{commands: true, length: time.Millisecond}))
	}
	last := b.submit(batchJob{commands: true, length: time.Millisecond})
	for len(earlier[99].starts) == 0 {
		b.advance(time.Millisecond)
	}
	b.delay = 200 * time.Millisecond
	b.advance(time.Second)
	b.delay = 0
	b.finish(3*time.Second, last)
}

func TestUrgentJobKeepsItsSlots(t *testing.T) {
	b := newBatchSim(t, 1, 2, 1)
	for range 100 {
		b.submit(batchJob{commands: true, length: time.Second})
	}
	urgent := b.submit(batchJob{commands: true, priority: 100, tasks: 20, length: time.Second})
	b.finish(14*time.Second, urgent)
}

// Neither a long wait nor a small share lets a job pass a more urgent one, whether or not they are scripts.
func TestPriorityIsStrict(t *testing.T) {
	for _, by := range []peer.ID{"ann", "bob"} {
		for kinds := range 4 {
			b := newBatchSim(t, 1, 2, 1)
			b.occupy(5 * time.Minute)
			ordinary := b.submit(batchJob{commands: kinds&1 != 0, by: by, length: time.Second})
			b.advance(4 * time.Minute)
			urgent := b.submit(batchJob{commands: kinds&2 != 0, priority: 1, tasks: 100, length: time.Second})
			b.finish(3 * time.Minute)
			b.wantOrder(urgent, ordinary)
		}
	}
}

func TestJobWaitsFromItsStartTime(t *testing.T) {
	for _, isCall := range []bool{false, true} {
		b := newBatchSim(t, 1, 1, 1)
		b.occupy(3 * time.Minute)
		job := batchJob{call: isCall, length: 10 * time.Second}
		delayedJob := job
		delayedJob.schedule.Begin = b.now.Add(time.Minute)
		delayed := b.submit(delayedJob)
		before := b.submit(job)
		b.advance(2 * time.Minute)
		after := b.submit(job)
		b.finish(2 * time.Minute)
		b.wantOrder(before, delayed, after)
	}
}

func TestJobsShareTheirTime(t *testing.T) {
	for _, slots := range []int{1, 2, 8} {
		b := newBatchSim(t, 1, 2, slots)
		long := b.submit(batchJob{commands: true, by: "ann", tasks: 1000, length: 20 * time.Second})
		b.advance(5 * time.Second)
		short := b.submit(batchJob{commands: true, by: "bob", tasks: 5000, length: 3 * time.Second})
		b.advance(10 * time.Minute)
		if share := float64(short.busyTime()) / float64(long.busyTime()+short.busyTime()); share < 0.4 || share > 0.6 {
			t.Errorf("with %d slots, the later submitter got %.2f of the mesh", slots, share)
		}
	}
}

// The long job must neither keep the mesh, nor take a slot after each short task.
func TestShortTasksPassLongOnesOfTheirSubmitter(t *testing.T) {
	for _, slots := range []int{1, 4} {
		b := newBatchSim(t, 1, 2, slots)
		b.submit(batchJob{commands: true, tasks: 1000, length: 10 * time.Minute})
		b.advance(35 * time.Minute)
		short := b.submit(batchJob{commands: true, tasks: 200, length: time.Second})
		b.finish(30*time.Minute, short)
	}
}

func TestResumedNodeServesAllJobsInOrder(t *testing.T) {
	for seed := range uint64(5) {
		b := newBatchSim(t, seed, 1, 2)
		b.nodes[0].Paused = true
		for i := range 24 {
			b.submit(batchJob{commands: true, length: time.Hour, priority: i / 23})
		}
		b.advance(time.Minute)
		b.nodes[0].Paused = false
		for _, j := range b.open {
			j.steward.SetNodes(b.now, b.nodes)
		}
		b.advance(10 * time.Second)

		started := slices.DeleteFunc(slices.Clone(b.open), func(j *batchJob) bool { return len(j.starts) == 0 })
		if !slices.Equal(started, []*batchJob{b.open[0], b.open[23]}) {
			t.Errorf("seed %d: %d jobs have started, and not only the oldest and the urgent one", seed, len(started))
		}
	}
}
