package scheduler

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// journal records what really happened, which no node knows. The checkers compare it with the
// nodes' state.
type journal struct {
	steps           []time.Duration // see sim.step
	confirmedFinals int             // the ends that needed no settlement

	lineage
	broken    error // the first violation
	starts    int
	begun     map[protocol.Key]int
	ran       map[string]bool       // the encoded receipts of finished runs
	wrong     map[protocol.CID]bool // the results that faulty workers made up
	failures  int
	excuses   int // events that each allow one more run of a task
	thefts    int
	left      int          // nodes that were drained
	lost      int          // results that a node found to be lost
	backups   int          // backup runs of slow tasks
	unheard   map[run]bool // runs whose claims a coordinator has dropped
	awarder   map[protocol.Key]string
	posts     map[post]time.Time // when each was first sent
	arrivals  map[post]time.Time
	cancelled bool
	losses    []time.Time // when a node, its disk or a block was lost
	lastLoss  blockLoss
	echoes    int // messages that nodes sent to themselves at echoedAt
	echoedAt  time.Time
}

// run is one task on one node.
type run struct {
	task protocol.Key
	node peer.ID
}

// lossesSince counts the losses since the given time.
func (j *journal) lossesSince(at time.Time) int {
	n := 0
	for _, l := range j.losses {
		if !l.Before(at) {
			n++
		}
	}
	return n
}

// post is one numbered message from one boot of a node to another node.
type post struct {
	from   peer.ID
	starts uint64
	to     peer.ID
	number uint64
}

func newJournal() journal {
	return journal{
		lineage: newLineage(), wrong: map[protocol.CID]bool{}, unheard: map[run]bool{}, begun: map[protocol.Key]int{},
		ran: map[string]bool{}, awarder: map[protocol.Key]string{}, posts: map[post]time.Time{}, arrivals: map[post]time.Time{},
	}
}

// maxEchoes bounds the messages that nodes send to themselves while no time passes.
const maxEchoes = 10_000

// echoed counts a message from a node to itself, and reports whether to deliver it. A real node handles
// such messages before anything else, so an endless exchange would freeze it.
func (j *journal) echoed(n *simNode, m protocol.Message) bool {
	if n.s.now.After(j.echoedAt) {
		j.echoedAt = n.s.now
		j.echoes = 0
	}
	j.echoes++
	if j.echoes > maxEchoes {
		j.object("L5: node %d talks to itself without end, last with a %T", n.index, m)
		return false
	}
	return true
}

func (j *journal) object(format string, args ...any) {
	if j.broken == nil {
		j.broken = fmt.Errorf(format, args...)
	}
}

func (j *journal) started(n *simNode, k protocol.Key) {
	j.starts++
	j.checkConcurrency(n, k)
	if j.begun[k]++; j.begun[k] > 1 && isOnce(n.s.m, k.Stage) && !isShell(n.s.m) {
		j.object("task %s, which begins at most once, begins on node %s for the %d. time", k, n.id, j.begun[k])
	}
	if n.plan != nil && n.plan.Ledger.Fact(protocol.Stopped) != nil {
		j.object("node %s begins task %s although it knows that the job was stopped", n.id, k)
	}
}

// checkConcurrency checks the job's concurrency limit while there is only one active coordinator. It ignores
// runs that the coordinator cannot know about: those whose claims have expired, and those of a
// finished task after a duplicated award.
func (j *journal) checkConcurrency(n *simNode, k protocol.Key) {
	s := n.s
	most := s.m.Policy.AtOnce
	var acting []*simNode
	s.each(up, func(x *simNode) {
		if x.plan != nil && x.coordinator.Acting() {
			acting = append(acting, x)
		}
	})
	if most == 0 || len(acting) != 1 || s.lab != nil { // a lab's partitions outlast any claim
		return
	}
	counts := func(k protocol.Key, at peer.ID) bool {
		return len(s.m.Stages[k.Stage].Steps) > 0 && !j.unheard[run{k, at}] && !acting[0].plan.isDone(k)
	}
	if !counts(k, n.id) {
		return
	}
	running := 1
	s.each(up, func(x *simNode) {
		for k, goesOn := range x.running {
			if goesOn && counts(k, x.id) {
				running++
			}
		}
	})
	if running > most {
		j.object("%d tasks run at once, want at most %d", running, most)
	}
}

func (j *journal) failed(n *simNode, k protocol.Key, f *protocol.Failure) {
	j.failures++
	j.excuses++
}

// released excuses the tasks that a coordinator takes back because their large inputs travel too slowly.
func (j *journal) released(n *simNode, r *protocol.Release) {
	for _, k := range r.Tasks {
		if !n.plan.isDone(k) {
			j.excuses++
		}
	}
}

func (j *journal) posted(s *sim, n *simNode, to peer.ID, d *protocol.Done) {
	p := post{n.id, n.starts, to, d.Number}
	if _, before := j.posts[p]; !before {
		j.posts[p] = s.now
	}
}

func (j *journal) arrived(s *sim, n *simNode, from peer.ID, d *protocol.Done) {
	p := post{from, s.nodes[from].starts, n.id, d.Number}
	if _, before := j.arrivals[p]; !before {
		j.arrivals[p] = s.now
	}
}

// awarded checks that a coordinator never awards a task that it knows to be done. It excuses tasks
// that another coordinator, or an earlier boot of this one, has already awarded.
func (j *journal) awarded(n *simNode, a *protocol.Award) {
	who := fmt.Sprint(n.id, n.starts)
	for _, t := range a.Tasks {
		if r, _ := n.plan.Result(t.Task); r != "" && !n.plan.tasks.get(t.Task).lost {
			j.object("I10: node %s awards task %s, which it knows to be done", n.id, t.Task)
		}
		j.repeated(n, t.Task)
		if last := j.awarder[t.Task]; last != "" && last != who {
			j.excuses++
		}
		j.awarder[t.Task] = who
	}
}

// reserved checks I11 after a bid: every reservation expires soon, and expired ones are removed.
func (j *journal) reserved(n *simNode) {
	for _, e := range worker.Inspect(n.worker).Reservations {
		if left := e.At.Sub(n.now()); left <= 0 || left > e.TTL {
			j.object("I11: node %s keeps a reservation for another %s", n.id, left)
		}
	}
}

// finals checks R5 when a node records the job as final: enough running nodes hold every block. It
// excuses losses that occurred while they were being asked.
func (j *journal) finals(n *simNode, parts []protocol.CID, copies int) {
	asked := n.s.now.Add(-timing.ReplyTimeout)
	for _, c := range parts {
		excused := j.lossesSince(asked)
		if loss := j.lastLoss; loss.block == c && loss.at.After(asked) {
			excused = max(excused, loss.copies)
		}
		held := 0
		n.s.each(up, func(x *simNode) {
			if x.disk.blocks[c] {
				held++
			}
		})
		if held+excused < copies {
			j.object("R5: node %s records the job as final with %d of %d copies of %s", n.id, held, copies, c)
		}
	}
}

// check checks the invariants of a finished run.
func (s *sim) check() error {
	for _, c := range []func() error{s.checkLedgers, s.checkJoin, s.checkEnd, s.checkLineage, s.checkExecutions, s.checkPosts, s.checkDrains} {
		if err := c(); err != nil {
			return err
		}
	}
	return nil
}

// checkLedgers checks that every ledger holds only finished runs (I7) and matches the disk, and
// that every plan depends only on its ledger (R8).
func (s *sim) checkLedgers() error {
	var broken error
	s.each(up, func(n *simNode) {
		if n.plan == nil || broken != nil {
			return
		}
		receipts, facts := n.plan.Ledger.Everything()
		if len(n.disk.late) == 0 && !n.diskMatches() {
			broken = fmt.Errorf("node %s: the disk and the ledger differ", n.id)
		}
		for _, r := range receipts {
			if !s.seen.ran[string(r.Body)] {
				broken = fmt.Errorf("I7: node %s has a receipt of task %s that no run gave", n.id, opened[protocol.Receipt](s, r.Body).Task)
			}
		}
		again := s.derive(receipts, facts)
		if again.Done() != n.plan.Done() || !reflect.DeepEqual(results(again), results(n.plan)) {
			broken = fmt.Errorf("R8: node %s believes in %d done tasks and root %s, its ledger says %d and %s",
				n.id, n.plan.Done(), n.plan.Root(), again.Done(), again.Root())
		}
	})
	return broken
}

// diskMatches reports whether a restart would keep the ledger. In a provenance job, it may instead
// find a better use for receipts that the ledger has dropped, so the disk need only have all records.
func (n *simNode) diskMatches() bool {
	if n.s.m.Mode != protocol.Provenance {
		return same(n.s.derive(n.disk.receipts, n.disk.facts).Ledger, n.plan.Ledger)
	}
	receipts, facts := n.plan.Ledger.Everything()
	return !slices.ContainsFunc(receipts, func(r protocol.SignedReceipt) bool { return !n.disk.has[string(r.Body)] }) &&
		!slices.ContainsFunc(facts, func(f protocol.Signed) bool { return !n.disk.has[string(f.Body)] })
}

func results(p *Plan) [][]protocol.CID {
	out := make([][]protocol.CID, len(p.Manifest.Stages))
	for s, stage := range p.Manifest.Stages {
		for i := range stage.Tasks {
			out[s] = append(out[s], p.tasks.get(protocol.Key{Stage: s, Index: i}).result)
		}
	}
	return out
}

func (s *sim) derive(receipts []protocol.SignedReceipt, facts []protocol.Signed) *Plan {
	p := NewPlan(s.job, s.m)
	for _, f := range facts {
		p.AddFact(f, opened[protocol.Fact](s, f.Body))
	}
	if s.m.Mode == protocol.Provenance { // its bounds depend on the results of earlier stages
		receipts = s.byStage(receipts)
	}
	for _, r := range receipts {
		p.AddReceipt(r, opened[protocol.Receipt](s, r.Body))
	}
	return p
}

// union returns the receipts and facts of all live nodes, including duplicates.
func (s *sim) union() (receipts []protocol.SignedReceipt, facts []protocol.Signed) {
	s.each(up, func(n *simNode) {
		if n.plan != nil {
			r, f := n.plan.Ledger.Everything()
			receipts, facts = append(receipts, r...), append(facts, f...)
		}
	})
	return receipts, facts
}

// checkJoin checks that merging all ledgers gives the same result in any order, with duplicates
// (I4).
func (s *sim) checkJoin() error {
	receipts, facts := s.union()
	first := s.derive(receipts, facts)
	rng := rand.New(rand.NewPCG(s.seed, 3))
	for range 2 {
		rng.Shuffle(len(receipts), func(i, j int) { receipts[i], receipts[j] = receipts[j], receipts[i] })
		rng.Shuffle(len(facts), func(i, j int) { facts[i], facts[j] = facts[j], facts[i] })
		again := s.derive(receipts, facts)
		if !same(first.Ledger, again.Ledger) || !reflect.DeepEqual(results(first), results(again)) || first.Ended() != again.Ended() {
			return fmt.Errorf("I4: two orders of the same ledgers differ: roots %s and %s", first.Root(), again.Root())
		}
	}
	return nil
}

// checkEnd checks that the root equals that of a sequential run (I1, I8), and that the job ended in
// a way that its scenario allows.
func (s *sim) checkEnd() error {
	receipts, facts := s.union()
	all := s.derive(receipts, facts)
	want := sequentialRoot(s.m)
	for _, f := range all.Ledger.facts.job[protocol.Final] {
		unsampled := s.m.Policy.SpotCheck > 0 && len(s.seen.wrong) > 0 // see spotChecked
		if f.open.Root != want && s.m.Mode == protocol.Strict && !unsampled {
			return fmt.Errorf("I1: node %s states root %s, a sequential run gives %s", f.open.By, f.open.Root, want)
		}
	}
	if s.defects != nil {
		return s.defects.checkEnd(s, all)
	}
	expect, end := protocol.Final, all.Ended()
	hasSucceeded := slices.ContainsFunc(all.Ledger.facts.job[protocol.Final], func(f statement) bool { return !f.open.Voidable() })
	switch {
	case s.seen.cancelled && hasSucceeded: // no cancellation overrides a success
	case s.seen.cancelled:
		expect = protocol.Cancelled
	case all.Ledger.Fact(protocol.Stopped) != nil && end.Kind == protocol.Failed:
		if !strings.Contains(end.Text, "stopped") {
			return fmt.Errorf("the job was stopped, and says %q", end.Text)
		}
		expect = protocol.Failed
	case s.m.Policy.Once && end.Kind == protocol.Failed:
		if !strings.Contains(end.Text, "have no result") || s.class == "quiet" {
			return fmt.Errorf("a job whose tasks begin at most once says %q", end.Text)
		}
		expect = protocol.Failed
	case s.m.Policy.Once: // any task or host failure ends such a job
	case s.class == "full disks": // full disks must not fail the job
	case len(s.failing) > 0 || all.exhausted():
		expect = protocol.Failed
	}
	if end.Kind != expect && !(expect == protocol.Failed && len(s.failing) == 0) {
		return fmt.Errorf("the job ended %s (%s), want %s", end.Kind, end.Text, expect)
	}
	return nil
}

// exhausted reports whether a task has had enough host failures to fail the job.
func (p *Plan) exhausted() bool {
	for _, list := range p.Ledger.facts.runs {
		hosts := 0
		for _, f := range list {
			if f.open.Run.Kind == protocol.FailHost {
				hosts++
			}
		}
		if hosts >= protocol.DefaultRetries {
			return true
		}
	}
	return false
}

// checkExecutions checks I10: a task runs once, plus once for each fault that affected it. A
// healthy network has no such faults.
func (s *sim) checkExecutions() error {
	if s.class == "quiet" && s.seen.excuses > 0 && len(s.seen.wrong) == 0 {
		return fmt.Errorf("I10: %d tasks were offered again though nothing happened", s.seen.excuses)
	}
	if most := s.m.Tasks() + s.seen.excuses; s.seen.starts > most && s.m.Mode == protocol.Strict && !s.m.Policy.Verifies() { // see runVerified
		return fmt.Errorf("I10: %d executions of %d tasks, at most %d are excused", s.seen.starts, s.m.Tasks(), most)
	}
	return nil
}

// postTime is the time allowed for delivering a numbered message if only individual messages are
// lost. It covers four attempts, and does not rely on digests.
const postTime = 4500 * time.Millisecond

func (s *sim) checkPosts() error {
	if s.class != "lossy" {
		return nil
	}
	for p, sent := range s.seen.posts {
		arrived, did := s.seen.arrivals[p]
		if !did {
			arrived = s.now
		}
		if arrived.Sub(sent) > postTime {
			return fmt.Errorf("message %d from %s took more than %s to reach coordinator %s", p.number, p.from, postTime, p.to)
		}
	}
	return nil
}

// Everything returns all receipts and facts in the ledger.
func (l *Ledger) Everything() ([]protocol.SignedReceipt, []protocol.Signed) {
	var receipts []protocol.SignedReceipt
	l.tasks.each(func(_ protocol.Key, r *record) {
		for _, e := range r.receipts {
			receipts = append(receipts, e.signed)
		}
	})
	var facts []protocol.Signed
	for _, kind := range protocol.JobFacts() {
		for _, s := range l.facts.job[kind] {
			facts = append(facts, s.signed)
		}
	}
	for _, k := range l.facts.failedTasks() {
		for _, s := range l.facts.runs[k] {
			facts = append(facts, s.signed)
		}
	}
	for _, k := range sortedKeys(l.facts.losses) {
		facts = append(facts, l.facts.losses[k].signed)
	}
	return receipts, facts
}
