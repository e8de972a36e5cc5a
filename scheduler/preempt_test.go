package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	sweepGrace  = 10 * time.Second
	startWithin = sweepGrace + 5*time.Second
)

// sweep fills the mesh with a preemptible array of the highest priority. Its tasks use all of their grace.
func (b *batchSim) sweep(tasks, slots int, length time.Duration) *batchJob {
	j := b.submit(batchJob{
		by: "bob", preemptible: true, priority: protocol.MaxPriority, tasks: tasks, slots: slots, length: length, grace: sweepGrace,
	})
	b.advance(10 * time.Second)
	return j
}

// wantStarts checks how many tasks of a job start within the bound, and how many of a sweep are ever stopped.
func (b *batchSim) wantStarts(j *batchJob, starts int, sweep *batchJob, stops int) {
	b.t.Helper()
	if b.advance(startWithin); len(j.starts) != starts {
		b.t.Errorf("%d tasks have started, want %d: %s", len(j.starts), starts, j.steward.State(b.now).Waiting)
	}
	if b.advance(startWithin); sweep.stops != stops || j.stops > 0 {
		b.t.Errorf("%d tasks of the sweep and %d of the job were stopped, want %d and 0", sweep.stops, j.stops, stops)
	}
	if b.broken != nil {
		b.t.Error(b.broken)
	}
}

func TestFreeRoomIsUsedBeforePreempting(t *testing.T) {
	for seed := range uint64(12) {
		b := newBatchSim(t, seed, 14, 2)
		sweep := b.sweep(27, 1, time.Hour)
		job := []batchJob{{}, {commands: true}, {tasks: 3}, {ranks: 3}}[seed%4]
		job.length = time.Hour
		j := b.submit(job)
		b.wantStarts(j, j.tasks, sweep, max(j.tasks, j.ranks)-1)
	}
}

func TestSweepUsesHeldRoomUntilTheJobCanStart(t *testing.T) {
	for _, job := range []batchJob{{slots: 2, on: "a"}, {slots: 2, ranks: 2}} {
		b := newBatchSim(t, 1, 2, 2)
		first := b.submit(batchJob{on: "a", length: 2 * time.Minute})
		job.length = time.Hour
		j := b.submit(job)
		sweep := b.sweep(1000, 1, time.Hour)
		if b.wantStarts(j, 0, sweep, 0); len(sweep.starts) != 3 {
			t.Errorf("the sweep uses %d of 3 free slots", len(sweep.starts))
		}
		b.finish(2*time.Minute, first)
		b.wantStarts(j, 1, sweep, 2*max(1, j.ranks)-1)
	}
}

func TestPreemptionOutlastsTheCoordinator(t *testing.T) {
	for _, ranks := range []int{0, 2} {
		b := newBatchSim(t, 1, 6, 2)
		sweep := b.sweep(1000, 1, time.Hour)
		j := b.submit(batchJob{ranks: ranks, length: time.Hour})
		b.advance(2 * time.Second)
		j.steward = NewSteward(j.steward.plan, j.steward.self, b.rng)
		j.steward.SetNodes(b.now, b.nodes)
		b.wantStarts(j, 1, sweep, max(1, ranks))
	}
}

func TestSweepStaysOutOfTheGapsBetweenShortTasks(t *testing.T) {
	for _, commands := range []bool{false, true} {
		b := newBatchSim(t, 1, 6, 2)
		sweep := b.sweep(1000, 1, time.Hour)
		j := b.submit(batchJob{commands: commands, tasks: 100, atOnce: 2, length: 300 * time.Millisecond})
		b.finish(time.Minute, j)
		if b.advance(10 * time.Second); sweep.stops != 2 || len(sweep.starts) != 12+2 {
			t.Errorf("commands = %v: the sweep had %d stops and %d starts, want 2 and 14", commands, sweep.stops, len(sweep.starts))
		}
	}
}

func TestWaitingWorkOutlastsALongGrace(t *testing.T) {
	for _, job := range []batchJob{{}, {ranks: 2}, {commands: true}} {
		b := newBatchSim(t, 1, 3, 2)
		sweep := b.sweep(10, 1, time.Hour)
		sweep.grace = 5 * time.Minute
		job.length = time.Hour
		j := b.submit(job)
		b.advance(sweep.grace - sweepGrace)
		b.wantStarts(j, 1, sweep, max(1, job.ranks))
	}
}

func TestEachScheduledRunPreemptsAtItsTime(t *testing.T) {
	const runs = 3
	b := newBatchSim(t, 1, 6, 2)
	sweep := b.sweep(20, 1, time.Hour)
	var starts []int64
	for run := range runs {
		starts = append(starts, b.now.Add(time.Duration(run+1)*time.Minute).Unix())
	}
	j := b.submit(batchJob{schedule: protocol.NewSchedule("* * * * *", starts, runs), tasks: runs, atOnce: 1, length: time.Second})
	for run, start := range starts {
		b.advance(time.Unix(start, 0).Sub(b.now))
		if sweep.stops != run {
			t.Errorf("%d tasks were stopped before run %d", sweep.stops, run)
		}
		b.wantStarts(j, run+1, sweep, run+1)
	}
}

func TestStateExplainsTheWaitForPreemption(t *testing.T) {
	for name, job := range map[string]batchJob{"script": {}, "commands": {commands: true}, "ranks": {ranks: 2}} {
		b := newBatchSim(t, 1, 2, 1)
		b.sweep(2, 1, time.Hour)
		job.length = time.Hour
		j := b.submit(job)

		b.advance(sweepGrace - time.Second)
		if why := j.steward.State(b.now).Waiting; !strings.Contains(why, "preemptible") {
			t.Errorf("%s: during the grace period, the reason is %q", name, why)
		}
		b.advance(startWithin)
		if why := j.steward.State(b.now).Waiting; why != "" {
			t.Errorf("%s: after the start, the reason is %q", name, why)
		}
	}
}

func TestWaitingWorkLeavesFrozenNodes(t *testing.T) {
	for name, job := range map[string]batchJob{"script": {}, "ranks": {ranks: 2}} {
		t.Run(name, func(t *testing.T) {
			b := newBatchSim(t, 1, 5, 1)
			b.followViews()
			sweep := b.sweep(5, 1, time.Hour)
			job.length = time.Hour
			j := b.submit(job)
			b.advance(3 * time.Second)

			for _, n := range b.nodes {
				if _, queued := b.workers[n.ID].Load(); queued == 0 {
					continue
				}
				b.hosts[n.ID].hangs = b.now.Add(time.Hour)
				if n.ID == j.steward.self {
					t.Fatal("the coordinator was chosen, so the test needs another seed")
				}
			}
			if b.advance(protocol.UnstartedTTL + startWithin); len(j.starts) != 1 || sweep.stops != 2*max(1, job.ranks) {
				t.Errorf("%d tasks have started, and %d were stopped: %s", len(j.starts), sweep.stops, j.steward.State(b.now).Waiting)
			}
		})
	}
}

func TestSweepPausesAfterAShortageOfMemory(t *testing.T) {
	b := newBatchSim(t, 1, 1, 1)
	sweep := b.sweep(1, 1, time.Hour)
	node := b.nodes[0].ID
	b.perform(node, b.workers[node].GiveWay(b.now, sweep.steward.plan.Job, protocol.Key{}))
	if b.advance(50 * time.Second); sweep.stops != 1 || len(sweep.starts) != 1 {
		t.Errorf("in the pause, the sweep had %d stops and %d starts", sweep.stops, len(sweep.starts))
	}
	if b.advance(15 * time.Second); len(sweep.starts) != 2 {
		t.Errorf("after the pause, the sweep had %d starts", len(sweep.starts))
	}
}
