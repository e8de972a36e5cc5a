package scheduler

import (
	"container/heap"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// batchSim runs many jobs of scripts on the real coordinators and workers, in virtual time. Each job has
// one coordinator. See sim_ranks_test.go for scripts with ranks, and batch_fault_test.go for faulty nodes.
type batchSim struct {
	*sim    // for its clock and its events
	t       *testing.T
	nodes   []Node
	workers map[peer.ID]*Worker
	jobs    map[protocol.CID]*batchJob
	open    []*batchJob // in the order of submission
	loss    float64
	delay   time.Duration // of every message, beyond a millisecond or two
	mute    peer.ID       // a coordinator that neither sends nor receives
	offers  int

	hosts    map[peer.ID]*batchHost
	attempts []*simAttempt // that still have a rank
	broken   error         // the first violation
}

// batchJob is a script, or an array of them.
type batchJob struct {
	by            peer.ID // the default is "ann"
	slots, tasks  int     // the default of each is 1
	priority      int
	length, limit time.Duration
	on            string // the only node that may run it
	ranks         int
	service       bool // only its worker treats it as one
	preemptible   bool
	commands      bool // its tasks are those of "meshnode each"
	call          bool // its task is a Go function
	atOnce        int
	delay         time.Duration // between two tasks
	schedule      protocol.Schedule
	grace         time.Duration // how long a task takes to stop

	id        protocol.CID
	steward   *Steward
	submitted time.Time
	asked     []peer.ID // the nodes that got an offer of its first stage
	starts    []time.Time
	stops     int
	ended     time.Time
}

// simTask identifies a task among those of all jobs.
type simTask struct {
	job  protocol.CID
	task protocol.Key
}

const batchTick = 250 * time.Millisecond

func newBatchSim(t *testing.T, seed uint64, nodes, slots int) *batchSim {
	b := &batchSim{
		sim: &sim{rng: rand.New(rand.NewPCG(seed, 2)), start: noon, now: noon, trace: newTrace(scenario{class: "batch", seed: seed})}, t: t,
		workers: map[peer.ID]*Worker{}, jobs: map[protocol.CID]*batchJob{}, hosts: map[peer.ID]*batchHost{},
	}
	for i := range nodes {
		name := string(rune('a' + i))
		has := protocol.Needs{Name: name, Kinds: []protocol.ProgramKind{protocol.Exec, protocol.Func}, Cores: slots, Memory: 1 << 40}
		has.Funcs = []string{simFunc.Func}
		has.Labels = []string{protocol.LabelRanks, protocol.LabelRankNetwork}
		b.hosts[peer.ID(name)] = &batchHost{}
		b.nodes = append(b.nodes, Node{ID: peer.ID(name), Boot: 1, Slots: slots, Has: has})
		b.workers[peer.ID(name)] = NewWorkerWith(has, b.rng)
	}
	b.after(batchTick, b.tick)
	return b
}

func (b *batchSim) submit(spec batchJob) *batchJob {
	j := &spec
	j.slots, j.tasks, j.submitted = max(1, j.slots), max(1, j.tasks), b.now
	if j.id = protocol.NewCID(protocol.CodecDagCBOR, fmt.Append(nil, len(b.jobs))); j.by == "" {
		j.by = "ann"
	}
	m := &protocol.Manifest{
		Submitter: j.by, Created: b.now, Copies: 1, Require: protocol.Require{Cores: j.slots}, Ranks: protocol.Ranks{Nodes: j.ranks},
		Policy: protocol.Policy{Script: !j.commands, Priority: j.priority, TimeLimit: j.limit, Preemptible: j.preemptible, AtOnce: j.atOnce},
		Stages: Stages(Chain{Table: simSplits, Splits: j.tasks, Map: protocol.Program{Kind: protocol.Exec, Errands: true}}),
	}
	if j.call {
		m.Policy.Script = false
		m.Stages = Stages(Chain{Table: simSplits, Splits: j.tasks, Map: simFunc})
	}
	m.Policy.Delay = j.delay
	m.Policy = m.Policy.WithDefaults()
	m.Schedule = j.schedule
	if j.on != "" {
		m.Require.Nodes = []string{j.on}
	}
	plan, fact := NewPlan(j.id, m), &protocol.Fact{Job: j.id, Kind: protocol.Committed, At: b.now}
	plan.AddFact(protocol.Signed{Body: protocol.Encode(fact)}, fact)
	j.steward = NewSteward(plan, Stewards(j.id, 1, slices.Collect(maps.Keys(b.workers)))[0], b.rng)
	j.steward.SetNodes(b.now, b.viewOf(j.steward.self))
	b.jobs[j.id], b.open = j, append(b.open, j)
	b.perform(j.steward.self, j.steward.Begin(b.now))
	b.advance(20 * time.Millisecond)
	return j
}

func (b *batchSim) tick() {
	b.open = slices.DeleteFunc(b.open, func(j *batchJob) bool { return !j.ended.IsZero() })
	for _, n := range b.nodes {
		if !b.runs(n.ID) {
			continue
		}
		w := b.workers[n.ID]
		b.perform(n.ID, w.Tick(b.now, n.ID, nil, n.Has))
		for _, c := range w.Claims(b.now) {
			if s := b.jobs[c.Job].steward; b.talks(n.ID, s.self) {
				b.perform(s.self, s.Pinged(b.now, n.ID, n.Boot, c.Tasks, c.Running))
				s.claims.noteUnstarted(b.now, n.ID, c.Unstarted)
			}
		}
	}
	for _, j := range b.open {
		if b.runs(j.steward.self) && needsTick(j.steward, b.now) {
			b.perform(j.steward.self, j.steward.Tick(b.now))
		}
		if b.now.Sub(b.start)%(5*time.Second) == 0 {
			b.noteState(j.steward, b.now)
		}
	}
	b.watchAttempts()
	b.after(batchTick, b.tick)
}

func (b *batchSim) perform(on peer.ID, effects []Effect) {
	for _, e := range effects {
		b.noteEffect(on, e)
		switch e := e.(type) {
		case Send:
			if b.rng.Float64() >= b.loss && b.connected(on, e.To) {
				b.later(e.To, b.delay+time.Millisecond+b.upTo(time.Millisecond), func() { b.deliver(on, e.To, e.Message) })
			}
		case Start:
			b.begin(on, e)
		case Stop:
			b.stop(on, e)
		case GaveBack:
			back := &protocol.Return{Job: e.Job, Tasks: e.Tasks, Unreached: e.Unreached, Preempted: e.Preempted}
			b.perform(on, []Effect{Send{To: b.jobs[e.Job].steward.self, Message: back}})
		}
	}
}

func (b *batchSim) deliver(from, to peer.ID, m protocol.Message) {
	defer b.overlookRanks(to)()
	switch m := m.(type) {
	case *protocol.Seat:
		b.deliverSeat(from, to, m)
	case *protocol.Return:
		s := b.jobs[m.Job].steward
		b.perform(to, append(s.Returned(b.now, from, m), s.Tick(b.now)...))
	case *protocol.Offer:
		b.mutateOffer(m)
		if m.Stage == 0 {
			b.jobs[m.Job].asked = lists.AppendNew(b.jobs[m.Job].asked, to)
		}
		if b.offers++; from != b.mute {
			b.perform(to, b.workers[to].Offered(b.now, from, m, 0, ""))
		}
	case *protocol.Bid:
		if to != b.mute {
			b.perform(to, b.jobs[m.Job].steward.Bid(b.now, from, m))
		}
	case *protocol.Award:
		needs := func(k protocol.Key) protocol.Needs {
			n := NeedsOf(b.jobs[m.Job].steward.plan.Manifest, k.Stage)
			n.Endless = b.jobs[m.Job].service
			return n
		}
		if from != b.mute {
			b.perform(to, b.workers[to].Awarded(b.now, from, m, needs))
		}
	}
}

func (b *batchSim) begin(on peer.ID, e Start) {
	b.checkSlots(on)
	j, took := b.jobs[e.Job], time.Millisecond
	if e.Task.Stage == 0 && j.ranks > 0 {
		b.beginAttempt(on, e)
		return
	}
	if e.Task.Stage == 0 {
		took, j.starts = j.length, append(j.starts, b.now)
	}
	h, of, run := b.hosts[on], simTask{e.Job, e.Task}, &e
	h.start(of, run)
	b.later(on, took, func() {
		if h.running[of] == run {
			delete(h.running, of)
			b.succeed(on, e, took)
		}
	})
}

func (b *batchSim) checkSlots(on peer.ID) {
	if w := worker.Inspect(b.workers[on]); w.ScriptSlots > w.Slots {
		b.violate("node %s runs scripts in %d of %d slots", string(on), w.ScriptSlots, w.Slots)
	}
}

// succeed ends a run with a result.
func (b *batchSim) succeed(on peer.ID, e Start, took time.Duration) {
	var inputs []protocol.CID
	for _, in := range e.Inputs {
		inputs = append(inputs, in.CID)
	}
	b.perform(on, b.workers[on].Ended(b.now, e.Job, e.Task, took))
	b.workers[on].Told(e.Job, e.Task)
	b.report(&protocol.Receipt{
		Job: e.Job, Task: e.Task, Worker: on, Took: took, Inputs: protocol.InputsDigest(e.Task.Index, inputs), Result: simResult(e.Task, inputs),
	})
}

// report gives a receipt to the job's coordinator, as soon as that can be reached.
func (b *batchSim) report(r *protocol.Receipt) {
	j := b.jobs[r.Job]
	s := j.steward
	if !b.talks(r.Worker, s.self) {
		b.after(time.Second, func() { b.report(r) })
		return
	}
	s.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r)
	b.perform(s.self, append(s.Received(b.now, r), s.Tick(b.now)...))
	if s.plan.complete() && j.ended.IsZero() {
		j.ended = b.now
		b.perform(s.self, s.placer.giveUp())
	}
}

func (b *batchSim) advance(d time.Duration) {
	for end := b.now.Add(d); ; {
		if b.queue[0].at.After(end) {
			b.now = end
			return
		}
		e := heap.Pop(&b.queue).(event)
		b.now = e.at
		e.do()
	}
}

// finish runs until the jobs have ended, or all jobs if none is named.
func (b *batchSim) finish(within time.Duration, jobs ...*batchJob) {
	b.t.Helper()
	if err := b.await(within, jobs...); err != nil {
		b.t.Fatal(err)
	}
}

// await is like finish, but returns the first violation.
func (b *batchSim) await(within time.Duration, jobs ...*batchJob) error {
	if len(jobs) == 0 {
		jobs = slices.Clone(b.open)
	}
	for end := b.now.Add(within); slices.ContainsFunc(jobs, func(j *batchJob) bool { return j.ended.IsZero() }); b.advance(time.Second) {
		if b.now.After(end) {
			j := jobs[slices.IndexFunc(jobs, func(j *batchJob) bool { return j.ended.IsZero() })]
			b.violate("a job of %d slots and %d ranks has not ended within %s: %s", j.slots, j.ranks, within, j.steward.State(b.now).Waiting)
		}
		if b.broken != nil {
			break
		}
	}
	return b.broken
}

func (b *batchSim) violate(format string, args ...any) {
	if b.broken == nil {
		b.broken = fmt.Errorf("after %s: %s", b.now.Sub(b.start), fmt.Sprintf(format, args...))
	}
}

// wantOrder checks that the last task of each job started no later than the first of the next. Jobs that
// get room at the same moment may start in any order.
func (b *batchSim) wantOrder(jobs ...*batchJob) {
	b.t.Helper()
	for i := 1; i < len(jobs); i++ {
		if early := jobs[i-1].starts[len(jobs[i-1].starts)-1].Sub(jobs[i].starts[0]); early > 2*batchTick {
			b.t.Errorf("job %d started %s before job %d", i, early, i-1)
		}
	}
}

func TestNewNodeServesTheQueueInOrder(t *testing.T) {
	for seed := range uint64(5) {
		b := newBatchSim(t, seed, 2, 2)
		for i := range b.nodes {
			b.nodes[i].Paused = true
		}
		var urgent []*batchJob
		for i := range 24 {
			if j := b.submit(batchJob{length: time.Hour, priority: i / 20}); j.priority > 0 {
				urgent = append(urgent, j)
			}
		}
		b.advance(time.Minute)
		for i := range b.nodes {
			b.nodes[i].Paused = false
		}
		for _, j := range b.open {
			j.steward.SetNodes(b.now, b.nodes)
		}
		b.advance(10 * time.Second)
		for i, j := range urgent {
			if len(j.starts) == 0 {
				t.Errorf("seed %d: urgent script %d has not started", seed, i)
			}
		}
	}
}

func TestWideJobHoldsRoomOnOneNode(t *testing.T) {
	b := newBatchSim(t, 1, 3, 2)
	for i, on := range []string{"a", "b", "c"} {
		length := time.Duration(3-i) * 10 * time.Minute
		b.submit(batchJob{on: on, length: length, limit: length})
	}
	wide := b.submit(batchJob{slots: 2, length: time.Second})
	b.advance(time.Minute)
	unlimited := b.submit(batchJob{tasks: 3, length: time.Hour})
	short := b.submit(batchJob{length: time.Minute, limit: 5 * time.Minute})
	b.advance(2 * time.Minute)
	if len(unlimited.starts) != 2 || short.ended.IsZero() {
		t.Errorf("%d tasks without a limit started, and the short job ended at %s", len(unlimited.starts), short.ended)
	}
	for job, want := range map[*batchJob]string{wide: "reserves what becomes free for this job", unlimited: "for job " + wide.id.String()} {
		if why := job.steward.auction.tickets.reason("c"); !strings.Contains(why, want) {
			t.Errorf("the reason is %q, want %q", why, want)
		}
	}
	if b.finish(10*time.Minute, wide); wide.starts[0].Sub(b.start) > 10*time.Minute+time.Second {
		t.Errorf("the wide job started after %s", wide.starts[0].Sub(b.start))
	}
}

// Without time limits, every node seems to promise an earlier start than the one that holds room.
func TestWideJobDoesNotStarve(t *testing.T) {
	for _, others := range []peer.ID{"ann", "bob"} {
		b := newBatchSim(t, 1, 3, 4)
		b.submit(batchJob{on: "a", length: 24 * time.Hour})
		for range 11 {
			b.submit(batchJob{length: time.Minute})
			b.advance(5 * time.Second)
		}
		wide := b.submit(batchJob{slots: 4, length: time.Second})
		b.submit(batchJob{by: others, tasks: 1000, length: time.Minute})
		b.finish(5*time.Minute, wide)
	}
}

func TestJobEndsWhileScriptsTakeAllSlots(t *testing.T) {
	b := newBatchSim(t, 1, 1, 1)
	first := b.submit(batchJob{length: time.Minute})
	b.submit(batchJob{tasks: 2, length: time.Hour})
	b.finish(time.Minute+3*time.Second, first)
}

func TestSilentCoordinatorDelaysOthersOnce(t *testing.T) {
	b := newBatchSim(t, 1, 2, 1)
	b.submit(batchJob{tasks: 2, length: time.Minute})
	var jobs []*batchJob
	for range 200 {
		jobs = append(jobs, b.submit(batchJob{length: time.Millisecond}))
	}
	b.advance(50 * time.Second)
	b.mute = "a"
	b.finish(15*time.Second, slices.DeleteFunc(slices.Clone(jobs), func(j *batchJob) bool { return j.steward.self == b.mute })...)
	b.mute = ""
	b.finish(15*time.Second, jobs...)
}

func TestLongQueueCausesLittleTraffic(t *testing.T) {
	b := newBatchSim(t, 1, 1, 1)
	for range 500 {
		b.submit(batchJob{length: time.Hour})
	}
	b.offers = 0
	if b.advance(time.Minute); b.offers > 30*60 {
		t.Errorf("500 waiting jobs made %d offers in a minute", b.offers)
	}
}

// utilization returns the share of the slots that ended jobs of one task used while there was a queue. That
// is nearly empty once nine tenths have started.
func (b *batchSim) utilization(jobs []*batchJob) float64 {
	byStart := slices.SortedFunc(slices.Values(jobs), func(x, y *batchJob) int { return x.starts[0].Compare(y.starts[0]) })
	end, busy := byStart[len(jobs)*9/10].starts[0], time.Duration(0)
	for _, j := range jobs {
		busy += time.Duration(j.slots*max(1, j.ranks)) * max(0, min(j.length, end.Sub(j.starts[0])))
	}
	return float64(busy) / float64(time.Duration(len(b.nodes)*b.nodes[0].Slots)*end.Sub(b.start))
}

// needsTick omits most periodic ticks of a resting coordinator, as a node does.
func needsTick(s *Steward, now time.Time) bool {
	isSweep := now.Sub(now.Truncate(RestEvery)) < 100*time.Millisecond
	return !s.Resting() || isSweep && !now.Before(s.RestsUntil())
}
