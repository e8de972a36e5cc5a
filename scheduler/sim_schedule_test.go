package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

const keptRuns = 10

// year drives a nightly schedule through the simulator. It runs the minutes around each start time and
// each fault, and skips the rest, in which the nodes must be dormant.
type year struct {
	*sim
	t      *testing.T
	starts []time.Time
	missed map[int]bool // the nights on which no node could run
	twice  map[int]bool // those on which a fault excuses a second run
	failed int
}

func newYear(t *testing.T, seed uint64, nights int) *year {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	y := &year{t: t, missed: map[int]bool{}, twice: map[int]bool{}}
	var starts []int64
	gaps := map[time.Duration]bool{}
	for night := range nights { // the simulator begins on September 9, 2001
		y.starts = append(y.starts, time.Date(2001, 9, 10+night, 4, 0, 0, 0, berlin))
		starts = append(starts, y.starts[night].Unix())
		gaps[y.starts[night].Sub(y.starts[max(0, night-1)])] = true
	}
	if !gaps[25*time.Hour] || nights > 210 && !gaps[23*time.Hour] {
		t.Fatalf("the nights lack a change of daylight saving time: %v", gaps)
	}
	m := simManifest(nights, 0, false)
	m.Mode = protocol.Provenance
	m.Policy = protocol.Policy{Script: true, WaitForNode: true, NoBackups: true, AtOnce: 1}
	m.Schedule = protocol.NewSchedule("0 4 * * *", starts, keptRuns)
	m.RunUntil = y.starts[nights-1].Add(24 * time.Hour)
	y.sim = newSim(scenario{
		seed: seed, m: m, size: 6, joiners: 1, taskTime: 3 * time.Second, bytes: 1,
		loss: 0.02, repeat: 0.02, delay: 10 * time.Millisecond, failing: map[protocol.Key]bool{},
	})
	return y
}

// pass runs the simulator for a while.
func (y *year) pass(d time.Duration) {
	end := y.now.Add(d)
	for y.queue.Len() > 0 && !y.queue[0].at.After(end) {
		e := y.pop()
		y.now = e.at
		e.do()
	}
	y.now = end
}

// skipTo moves all clocks and pending events forward.
func (y *year) skipTo(at time.Time) {
	d := max(0, at.Sub(y.now))
	for i := range y.queue {
		y.queue[i].at = y.queue[i].at.Add(d)
	}
	y.now = y.now.Add(d)
	y.compareClocks()
}

// compareClocks does what a node does every hour, and within a minute after its clock has jumped.
func (y *year) compareClocks() {
	y.each(up, func(n *simNode) {
		n.clock.SetPeers(len(n.view) - 1)
		y.each(up, func(other *simNode) {
			if other != n && y.talks(n.id, other.id) {
				n.clock.Heard(n.now(), other.id, other.now().Add(other.clock.own))
			}
		})
	})
}

// coordinators returns the nodes that should coordinate the job, in rank order.
func (y *year) coordinators() (nodes []*simNode) {
	for _, id := range Rank(string(y.job), y.live()) {
		if n := y.nodes[id]; len(nodes) < y.m.Copies {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// settle runs until all coordinators are dormant, and agree.
func (y *year) settle(night int) {
	y.t.Helper()
	for range 300 {
		y.pass(time.Second)
		nodes := y.coordinators()
		isBusy := func(n *simNode) bool {
			if n.plan == nil || nodes[0].plan == nil {
				return true
			}
			if len(n.view) != len(y.live()) { // it has yet to notice that a cut has healed
				return true
			}
			differs := n.plan.Done() != nodes[0].plan.Done() || n.plan.Ledger.Past() != nodes[0].plan.Ledger.Past()
			return differs || !n.coordinator.Dormant() && !n.ended
		}
		if !slices.ContainsFunc(nodes, isBusy) {
			return
		}
	}
	y.t.Fatalf("night %d: the coordinators do not come to rest: %s", night, y.describe())
}

// approach advances to just before a start time, and checks that the run does not start early.
func (y *year) approach(night int) {
	y.skipTo(y.starts[night].Add(-wakeLead))
	y.pass(1500 * time.Millisecond)
	y.skipTo(y.starts[night].Add(-2 * time.Second))
	y.pass(1900 * time.Millisecond)
	if y.seen.begun[protocol.Key{Index: night}] > 0 {
		y.t.Fatalf("night %d starts early", night)
	}
}

// night runs one night, usually with a fault, and returns the last night that it has used.
func (y *year) night(night int) int {
	first, second := y.coordinators()[0], y.coordinators()[1]
	nights := len(y.starts)
	switch fault := y.rng.IntN(16); {
	case night == nights-1 || fault > 7:
		y.approach(night)
	case fault == 0: // two coordinators are down, and one loses its disk
		y.crash(first, true, 0)
		y.crash(second, false, 0)
		y.settle(night)
		y.approach(night)
		y.settle(night)
		first.boot()
		second.boot()
	case fault == 1: // the coordinator and another node crash during the run
		y.approach(night)
		y.pass(time.Second)
		y.crash(first, false, 10*time.Second)
		y.crash(y.anyNode(), false, 10*time.Second)
		y.pass(11 * time.Second)
		y.twice[night] = true
	case fault == 2 && night < nights-4: // all nodes are off for three nights
		nodes := y.live()
		y.each(up, func(n *simNode) { n.up = false })
		y.missed[night], y.missed[night+1] = true, true
		night += 2
		y.skipTo(y.starts[night].Add(8 * time.Hour))
		for _, id := range nodes {
			y.nodes[id].boot()
		}
	case fault == 3: // the coordinator is cut off
		y.approach(night)
		y.net.side[first.id] = 1
		y.pass(20 * time.Second)
		clear(y.net.side)
		y.twice[night] = true
	case fault == 4 || fault == 5: // a coordinator's clock jumps, by up to two years
		wrong := y.coordinators()[y.rng.IntN(2)]
		wrong.clock.SetOwn(y.upTo(4*protocol.MaxLife) - 2*protocol.MaxLife)
		y.pass(time.Minute)
		y.compareClocks()
		y.approach(night)
		y.settle(night)
		wrong.clock.SetOwn(0)
		y.compareClocks()
	case fault == 6: // the run fails on every node
		y.failing[protocol.Key{Index: night}] = true
		y.failed++
		y.twice[night] = true
		y.approach(night)
	default: // the coordinator hangs at the start time
		y.approach(night)
		first.hangs = y.now.Add(15 * time.Second)
		y.pass(16 * time.Second)
		y.twice[night] = true
	}
	y.settle(night)
	return night
}

// check compares the active coordinator's state after a night with what has happened.
func (y *year) check(night int) {
	t, n, k := y.t, y.coordinators()[0], protocol.Key{Index: night}
	if runs := y.seen.begun[k]; runs == 0 || runs > 1 && !y.twice[night] {
		t.Fatalf("night %d has started %d times", night, runs)
	}
	if n.plan.isDone(k) == y.failing[k] {
		t.Fatalf("night %d has a result: %v", night, n.plan.isDone(k))
	}
	if y.seen.broken != nil && !y.twice[night] {
		t.Fatalf("night %d: %v", night, y.seen.broken)
	}
	y.seen.broken = nil
	st := n.coordinator.State(n.now())
	got := fmt.Sprint(st.CommandsDone, st.Unwell, st.Schedule.Skipped, st.Schedule.LatestFailed)
	if want := fmt.Sprint(night+1-len(y.missed), y.failed, len(y.missed), y.failing[k]); got != want {
		t.Fatalf("night %d: the ended, failed and skipped runs and the latest failure are %s, want %s", night, got, want)
	}
	if night < len(y.starts)-1 && (st.State.Ended() || !st.Schedule.Next.Equal(y.starts[night+1])) {
		t.Fatalf("night %d: the job is %s (%s), and its next run is at %s", night, st.State, st.Error, st.Schedule.Next)
	}
}

// checkSpace deletes from each disk what the node's ledger has dropped, and checks what is left.
func (y *year) checkSpace(night int) {
	y.each(func(n *simNode) bool { return n.up && n.plan != nil }, func(n *simNode) {
		past, d := n.plan.Ledger.Past(), n.disk
		d.receipts = slices.DeleteFunc(d.receipts, func(r protocol.SignedReceipt) bool {
			return past.Covers(opened[protocol.Receipt](y.sim, r.Body).Task)
		})
		d.facts = slices.DeleteFunc(d.facts, func(f protocol.Signed) bool { return past.Supersedes(opened[protocol.Fact](y.sim, f.Body)) })
		d.indexed = 0
		inMemory := n.plan.Ledger.receipts + len(n.plan.Ledger.facts.all())
		if onDisk := len(d.receipts) + len(d.facts); max(inMemory, onDisk) > 3*keptRuns {
			y.t.Fatalf("night %d: node %d has %d records in memory, and %d on disk", night, n.index, inMemory, onDisk)
		}
	})
}

func TestSimulationRunsAScheduleForWeeks(t *testing.T) {
	t.Parallel()
	runNights(t, 52, replay.Seeds()/5)
}

func TestSimulationRunsAScheduleForAYear(t *testing.T) {
	needs.Time(t, "it simulates 350 nights")
	t.Parallel()
	runNights(t, 350, replay.Seeds()/1000)
}

// runNights runs a schedule for each of several seeds. Together, they must miss some nights and fail in others.
func runNights(t *testing.T, nights int, runs uint64) {
	var ran, missed, failed int
	for seed := range max(1, runs) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			y := newYear(t, seed, nights)
			y.runAllNights(t, nights)
			ran++
			missed += len(y.missed)
			failed += y.failed
		})
	}
	if ran == int(max(1, runs)) && (missed == 0 || failed == 0) {
		t.Errorf("the scenarios have %d missed and %d failed nights", missed, failed)
	}
}

func (y *year) runAllNights(t *testing.T, nights int) {
	y.crash(y.nodes[y.ids[0]], true, 0) // the submitter
	y.settle(0)
	for night := 0; night < nights; night++ {
		night = y.night(night)
		y.check(night)
		y.checkSpace(night)
		if night >= nights/3 && !y.nodes[y.ids[y.size]].up {
			y.joinFirst()
		}
	}
	for night := range y.missed {
		if y.seen.begun[protocol.Key{Index: night}] > 0 {
			t.Errorf("night %d has run, although a later one was due", night)
		}
	}
	y.pass(time.Minute)
	if st := y.coordinators()[0].plan.State(); st.State != protocol.StateFinal {
		t.Errorf("the job is %s after its last night", st.State)
	}
}

// joinFirst starts a node under an ID that ranks first.
func (y *year) joinFirst() {
	n := y.nodes[y.ids[y.size]]
	delete(y.nodes, n.id)
	for i := 0; Rank(string(y.job), y.ids)[0] != n.id; i++ {
		n.id = simID(len(y.ids) + i)
		y.ids[y.size] = n.id
	}
	y.nodes[n.id] = n
	n.boot()
	y.pass(3 * time.Second)
}

func TestAStartTimeHoldsBackAllScripts(t *testing.T) {
	t.Parallel()
	m := simManifest(3, 0, false)
	m.Policy.Script = true
	m.Schedule.Begin = time.Unix(1e9, 0).Add(3 * time.Minute)
	y := &year{t: t, sim: newSim(scenario{m: m, size: 3, taskTime: time.Second, inline: true, bytes: 1, delay: time.Millisecond, limit: time.Hour})}
	y.settle(0)
	n := y.coordinators()[0]
	y.pass(m.Schedule.Begin.Sub(y.now) - time.Millisecond)
	if st := n.coordinator.State(n.now()); y.seen.starts > 0 || st.Cause != protocol.CauseStartTime {
		t.Fatalf("%d tasks have started, and the job says %q", y.seen.starts, st.Waiting)
	}
	if y.pass(worker.GatherFor + time.Second); y.seen.starts == 0 {
		t.Error("no task starts on time:", y.describe())
	}
	if err := y.run(); err != nil {
		t.Error(err)
	}
}

func TestConditionsOfDependencies(t *testing.T) {
	t.Parallel()
	job := protocol.NewCID(protocol.CodecDagCBOR, []byte("dependency"))
	states := []protocol.JobState{
		{State: protocol.StateRunning, Unwell: 1},
		{State: protocol.StateFinal, Errands: true, Parts: 2, CommandsDone: 1, Total: 3}, // a receipt is missing
		{State: protocol.StateFinal},
		{State: protocol.StateFinal, Unwell: 1},
		{State: protocol.StateFailed},
		{State: protocol.StateCancelled},
		{State: protocol.StateCancelled, Cause: protocol.CauseReplaced, Service: &protocol.ServiceState{Successor: simSplits}},
	}
	for condition, want := range map[protocol.Condition]string{
		protocol.AfterSuccess: "[waits waits starts ends ends ends waits]",
		protocol.AfterFailure: "[waits waits ends starts starts starts waits]",
		protocol.AfterAny:     "[waits waits starts starts starts starts waits]",
	} {
		var got []string
		for _, st := range states {
			d := newDependencies(&protocol.Manifest{After: []protocol.CID{job}, Conditions: []protocol.Condition{condition}})
			switch d.Observe(job, &st); {
			case len(d.pending) == 0:
				got = append(got, "starts")
			case d.failure != "":
				got = append(got, "ends")
			default:
				got = append(got, "waits")
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("after %s: got %v, want %s", condition, got, want)
		}
	}
}
