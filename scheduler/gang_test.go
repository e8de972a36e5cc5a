package scheduler

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

func TestRanksStartWithinRoundTrips(t *testing.T) {
	for ranks := 1; ranks <= 6; ranks++ {
		b := newBatchSim(t, 1, 6, 2)
		j := b.submit(batchJob{ranks: ranks, slots: 2, length: time.Minute})
		if len(j.starts) != 1 { // submit has waited for ten messages
			t.Fatalf("%d ranks have not started after %s", ranks, b.now.Sub(j.submitted))
		}
		loaded, claims := 0, 0
		for _, w := range b.workers {
			if running, _ := w.Load(); running == 1 && w.Free().Cores == 0 {
				loaded++
			}
			claims += len(w.Claims(b.now))
		}
		if loaded != ranks || claims != 1 {
			t.Errorf("%d ranks load %d nodes, and have %d claims", ranks, loaded, claims)
		}
		b.finish(61 * time.Second)
	}
}

func TestArrayWithRanksFillsTheMesh(t *testing.T) {
	b := newBatchSim(t, 1, 4, 2)
	j := b.submit(batchJob{ranks: 2, tasks: 12, length: time.Minute})
	if b.advance(time.Second); len(j.starts) != 4 {
		t.Errorf("%d tasks have started, want 4", len(j.starts))
	}
	b.finish(3*time.Minute + 5*time.Second)
}

// With a few other seeds, a narrow job backfills a node on which a wider one holds no room.
func TestJobsWithRanksStartByPriorityAndSubmission(t *testing.T) {
	b := newBatchSim(t, 2, 4, 1)
	b.submit(batchJob{tasks: 4, length: 10 * time.Second})
	var plain, urgent []*batchJob
	for i := range 12 {
		j := b.submit(batchJob{ranks: 1 + b.rng.IntN(4), tasks: 1 + i%2, priority: i / 9, length: 5*time.Second + b.upTo(10*time.Second)})
		if j.priority > 0 {
			urgent = append(urgent, j)
		} else {
			plain = append(plain, j)
		}
	}
	b.finish(10 * time.Minute)
	b.wantOrder(append(urgent, plain...)...)
}

func TestRanksAreBackfilled(t *testing.T) {
	b := newBatchSim(t, 1, 3, 1)
	b.submit(batchJob{on: "a", length: 10 * time.Minute, limit: 10 * time.Minute})
	wide := b.submit(batchJob{ranks: 3, length: time.Second})
	b.advance(5 * time.Second)
	unlimited := b.submit(batchJob{length: time.Second})
	long := b.submit(batchJob{length: time.Second, limit: 11 * time.Minute})
	short := b.submit(batchJob{tasks: 2, length: time.Minute, limit: 5 * time.Minute})
	pair := b.submit(batchJob{ranks: 2, length: time.Minute, limit: 5 * time.Minute})
	b.finish(3*time.Minute, short, pair)
	b.advance(5 * time.Second)
	wantWaiting(t, b, wide, "room on 2 of the 3 nodes", "it lacks free slots, and reserves what becomes free")
	wantWaiting(t, b, unlimited, "for job "+wide.id.String())
	b.finish(10 * time.Minute)
	b.wantOrder(wide, unlimited, long)
	if after := wide.starts[0].Sub(b.start); after > 10*time.Minute+time.Second {
		t.Errorf("the ranks started after %s", after)
	}
}

func wantWaiting(t *testing.T, b *batchSim, j *batchJob, parts ...string) {
	t.Helper()
	why := j.steward.State(b.now).Waiting
	for _, part := range parts {
		if !strings.Contains(why, part) {
			t.Errorf("the job waits because %q, want %q", why, part)
		}
	}
}

// Without time limits, the job first expects the node whose task is youngest to be free soonest.
func TestRanksAreNotTiedToABusyNode(t *testing.T) {
	b := newBatchSim(t, 1, 3, 1)
	b.submit(batchJob{on: "a", length: 2 * time.Minute})
	b.submit(batchJob{on: "b", length: 2 * time.Minute})
	b.advance(time.Minute)
	b.submit(batchJob{on: "c", length: 24 * time.Hour})
	wide := b.submit(batchJob{ranks: 2, length: time.Second})
	b.submit(batchJob{tasks: 10, length: 24 * time.Hour})
	b.finish(65*time.Second, wide)
}

func TestTooFewNodesHoldNoRoom(t *testing.T) {
	for why, lose := range map[string]func(*batchSim, peer.ID){
		PauseRefusal:          func(b *batchSim, id peer.ID) { b.pause(id, time.Minute) },
		DrainRefusal:          func(b *batchSim, id peer.ID) { b.drain(id, time.Minute) },
		"it is offline":       func(b *batchSim, id peer.ID) { b.crash(id, time.Minute) },
		"it cannot run ranks": downgrade,
	} {
		b := newBatchSim(t, 1, 3, 1)
		b.followViews()
		b.submit(batchJob{on: "a", length: 10 * time.Second})
		wide := b.submit(batchJob{ranks: 3, length: time.Second})
		b.advance(5 * time.Second)
		lose(b, lists.Without([]peer.ID{"b", "c"}, wide.steward.self)[0])
		b.advance(3 * time.Second)
		wantWaiting(t, b, wide, "it needs 3 nodes at once, but only 2 can run it now", why)
		narrow := b.submit(batchJob{length: time.Second})
		if b.runs(narrow.steward.self) && !b.node(narrow.steward.self).Draining {
			b.finish(3*time.Second, narrow)
		}
		for id, w := range b.workers {
			if worker.Inspect(w).HasLead {
				t.Errorf("%s: node %s holds room", why, string(id))
			}
		}
		b.finish(80 * time.Second)
	}
}

func TestRanksHoldNoRoomBehindAService(t *testing.T) {
	b := newBatchSim(t, 1, 3, 2)
	b.submit(batchJob{on: "a", service: true, length: time.Minute})
	wide := b.submit(batchJob{ranks: 3, slots: 2, length: time.Second})
	b.advance(5 * time.Second)
	wantWaiting(t, b, wide, "room on 2 of the 3 nodes", blockedReason)
	b.submit(batchJob{tasks: 5, length: 5 * time.Second})
	b.finish(10*time.Second, b.submit(batchJob{ranks: 3, length: time.Second}))
	b.finish(time.Minute)
}

func TestRanksHoldNoRoomBehindAnEndlessScript(t *testing.T) {
	b := newBatchSim(t, 1, 2, 1)
	endless := b.submit(batchJob{on: "a", length: worker.MinEndless + time.Minute})
	wide := b.submit(batchJob{ranks: 2, length: time.Second})
	b.advance(5 * time.Second)
	narrow := b.submit(batchJob{tasks: 100, length: 10 * time.Second})
	if b.advance(worker.MinEndless - 10*time.Second); len(narrow.starts) > 0 {
		t.Error("the job holds no room behind a young script")
	}
	if b.advance(10 * time.Second); len(narrow.starts) == 0 {
		t.Error("the other node stays idle")
	}
	wantWaiting(t, b, wide, "reserves none", blockedReason)
	b.finish(time.Minute, endless)
	b.finish(15*time.Second, wide)
}

func TestRanksAvoidNodesThatCannotReachEachOther(t *testing.T) {
	for _, ranks := range []int{2, 3} {
		b := newBatchSim(t, 1, 3, 1)
		for _, n := range b.nodes {
			b.pause(n.ID, time.Second)
		}
		b.followViews()
		j := b.submit(batchJob{ranks: ranks, length: time.Second})
		pair := lists.Without([]peer.ID{"a", "b", "c"}, j.steward.self)
		b.hosts[pair[0]].cutOff = pair[1:]
		j.steward.plan.Manifest.Submitter = j.steward.self // so that the first rank is on one of the pair
		if ranks == 2 {
			b.after(time.Second, func() { b.pause(j.steward.self, 4*time.Second) }) // so that the pair is tried first
			b.finish(worker.SeatSilence+10*time.Second, j)
			if len(j.steward.placer.(*gang).broken) != 1 {
				t.Errorf("the job has found the broken links %v", j.steward.placer.(*gang).broken)
			}
			continue
		}
		b.advance(worker.SeatSilence + 5*time.Second)
		wantWaiting(t, b, j, "only 2 can run it now", "cannot reach each other")
		if w := b.workers[j.steward.self]; w.Waiting() {
			t.Error("the job holds room")
		}
		b.hosts[pair[0]].cutOff = nil
		b.finish(apartBackoff.First, j)
	}
}

// downgrade makes a node look like an earlier release for a minute.
func downgrade(b *batchSim, id peer.ID) {
	n := b.node(id)
	labels := n.Has.Labels
	n.Has.Labels = nil
	b.after(time.Minute, func() { n.Has.Labels = labels })
}

// starve submits a job behind an endless array, which must not keep it waiting for more than a few runs.
func starve(t *testing.T, m mutation, array, job batchJob) error {
	b := newBatchSim(t, 1, 4, 2)
	b.mutation = m
	for range 8 { // so that no two tasks end together
		b.submit(batchJob{length: array.length, limit: array.limit})
		b.advance(array.length / 8)
	}
	array.by, array.tasks = "bob", 80
	b.submit(array)
	b.advance(2 * array.length)
	job.by, job.length = "cy", time.Second
	return b.await(3*array.length, b.submit(job))
}

func TestNothingStarves(t *testing.T) {
	narrow, large := batchJob{}, batchJob{slots: 2}
	pair, wide := batchJob{ranks: 2}, batchJob{ranks: 4, slots: 2}
	for _, limit := range []time.Duration{0, 30 * time.Second} {
		for _, c := range [][2]batchJob{
			{narrow, wide}, {large, wide}, {pair, wide}, {wide, wide}, {wide, narrow}, {wide, large}, {wide, pair}, {pair, {slots: 2, on: "a"}},
		} {
			array, job := c[0], c[1]
			array.length, array.limit = 20*time.Second, limit
			if err := starve(t, "", array, job); err != nil {
				t.Errorf("behind tasks of %d slots and %d ranks with the limit %s: %v", array.slots, array.ranks, limit, err)
			}
		}
	}
}

func TestRanksCountForFairShare(t *testing.T) {
	for _, ranks := range []int{0, 2, 4} {
		b := newBatchSim(t, 1, 4, 2)
		ann := b.submit(batchJob{by: "ann", ranks: 4, tasks: 50, length: 10 * time.Second})
		bob := b.submit(batchJob{by: "bob", ranks: ranks, tasks: 150, length: 7 * time.Second})
		b.advance(2 * time.Minute)
		use := func(j *batchJob) float64 { return float64(len(j.starts)*max(1, j.ranks)) * j.length.Seconds() }
		share := use(bob) / (use(ann) + use(bob))
		if t.Logf("the later submitter got %.2f of the mesh with %d ranks", share, ranks); share < 0.35 || share > 0.65 {
			t.Fail()
		}
	}
}

// deadlock makes fair share favor a different job on each of two nodes, both of which each job needs.
func deadlock(t *testing.T, m mutation) error {
	b := newBatchSim(t, 1, 2, 2)
	b.mutation = m
	b.submit(batchJob{by: "ann", on: "a", length: time.Minute})
	b.submit(batchJob{by: "bob", on: "b", length: time.Minute})
	early := b.submit(batchJob{by: "ann", ranks: 2, slots: 2, length: time.Second})
	late := b.submit(batchJob{by: "bob", ranks: 2, slots: 2, length: time.Second}) // before any node's next tick
	if err := b.await(70 * time.Second); err != nil {
		return err
	}
	b.wantOrder(early, late)
	return nil
}

func TestEarlierJobTakesTheSeatsOfALaterOne(t *testing.T) {
	if err := deadlock(t, ""); err != nil {
		t.Error(err)
	}
}

// loseFirstRank crashes a first rank's node. The next attempt needs the node on which the other rank still runs.
func loseFirstRank(t *testing.T, m mutation) error {
	for seed := range uint64(20) {
		b := newBatchSim(t, seed, 3, 2)
		b.mutation = m
		b.followViews()
		j := b.submit(batchJob{ranks: 2, length: 2 * time.Second})
		if first := b.attempts[0].ranks[0].node; first != j.steward.self {
			b.crash(first, time.Hour)
			return b.await(2*protocol.Grace, j)
		}
	}
	t.Fatal("the coordinator always has the first rank")
	return nil
}

func TestResultComesFromOneAttempt(t *testing.T) {
	if err := loseFirstRank(t, ""); err != nil {
		t.Error(err)
	}
	if err := loseFirstRank(t, mixAttempts); err == nil || !strings.Contains(err.Error(), "has a part from") {
		t.Errorf("although %s, the violation is %v", mixAttempts, err)
	}
}

// submitMix submits jobs of three users. A quarter of them have ranks, and take most of the slot time.
func (b *batchSim) submitMix(count int, limits bool) (jobs []*batchJob) {
	for range count {
		job := batchJob{by: []peer.ID{"ann", "bob", "cy"}[b.rng.IntN(3)], length: 5*time.Second + b.upTo(time.Minute)}
		job.slots = []int{1, 1, 1, 1, 2, 2, 4}[b.rng.IntN(7)]
		if b.rng.IntN(4) == 0 {
			job.ranks = 2 + b.rng.IntN(len(b.nodes)-1)
		}
		if limits {
			job.limit = job.length + b.upTo(job.length)
		}
		jobs = append(jobs, b.submit(job))
	}
	return jobs
}

// seedsPerTrace is the number of seeds that one costly trace counts for.
const seedsPerTrace = 300

func ranksScenario(seed uint64) scenario { return scenario{seed: seed, class: "ranks"} }

// TestSimulationOfRanksKeepsSlotsBusy uses time limits of up to twice the run times.
func TestSimulationOfRanksKeepsSlotsBusy(t *testing.T) {
	needs.Time(t, "a trace takes seconds")
	eachSeed(t, max(1, replay.Seeds()/seedsPerTrace), ranksScenario, func(c scenario) error {
		b := newBatchSim(t, c.seed, 6, 4)
		b.loss = 0.002 * float64(c.seed%2)
		jobs := b.submitMix(200, true)
		if err := b.await(2 * time.Hour); err != nil {
			return err
		}
		use := b.utilization(jobs)
		if t.Logf("seed %d: %.3f of the slots were busy", c.seed, use); use < 0.85 {
			return fmt.Errorf("only %.3f of the slots were busy", use)
		}
		return nil
	})
}

// runRanksWithFaults runs a mix of jobs while nodes crash, hang, pause, drain and are partitioned. All jobs
// must end after the last fault, and leave nothing behind.
func runRanksWithFaults(t *testing.T, c scenario) error {
	const faultsFor = 3 * time.Minute
	b := newBatchSim(t, c.seed, 3+int(c.seed%3), 4)
	b.mutation = c.mutation
	b.loss = []float64{0, 0.01, 0.05}[b.rng.IntN(3)]
	b.hostFailures = 0.1
	b.followViews()
	jobs := b.submitMix(24, c.seed%2 == 0)
	for range 6 {
		b.after(b.upTo(faultsFor), b.disturb)
	}
	b.advance(faultsFor)
	b.hostFailures = 0
	b.advance(longestFault)
	b.loss = 0
	oneByOne := 2 * protocol.Grace
	for _, j := range jobs {
		if j.ended.IsZero() {
			oneByOne += j.length + 5*time.Second
		}
	}
	if err := b.await(oneByOne, jobs...); err != nil {
		return err
	}
	b.checkVacant()
	return b.broken
}

func TestSimulationOfRanksWithFaults(t *testing.T) {
	eachSeed(t, replay.Seeds(), ranksScenario, func(c scenario) error { return runRanksWithFaults(t, c) })
}
