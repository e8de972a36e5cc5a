package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// simLab extends the simulator to a lab, whose nodes sleep, travel and start without a network, and whose scripts
// succeed or fail depending on their node. It records the runs for the checkers in check_lab_test.go. The methods
// that the simulator calls for any scenario accept nil.
type simLab struct {
	stationary int           // the first nodes; the others are portable
	detection  time.Duration // how long a node that is out of reach stays in a view
	offline    runOutcome    // of a script that starts without a network
	flaky      float64       // the share of other runs that fail

	runs      []*labRun
	made      map[protocol.CID]*labRun // by result
	inputs    map[protocol.CID][]protocol.Input
	successes map[protocol.Key]time.Time // when each task first reported a success
	finals    []protocol.Fact
	reopened  int

	whole   time.Time             // since when all nodes have been connected; zero while they are not
	apart   map[peer.ID]time.Time // since when each portable node has reached no stationary one
	lonely  map[peer.ID]bool      // the node has reached no other since it started or woke
	arrived map[peer.ID]time.Time // when it did that
}

type runOutcome int

const (
	succeeds runOutcome = iota
	exits               // with a status other than 0, which is part of its result
	hostFails
)

// labRun is one run of a task.
type labRun struct {
	node     *simNode
	boot     uint64
	task     protocol.Key
	outcome  runOutcome
	began    time.Time
	since    time.Time // began, or the end of its node's last long sleep
	stopped  time.Time // when it ended or was told to
	finished func()
	attempt  *labAttempt // nil unless the task has ranks
}

func (r *labRun) isLive() bool { return r.stopped.IsZero() }

func (l *simLab) runsProgram(n *simNode, k protocol.Key) bool {
	return l != nil && len(n.s.m.Stages[k.Stage].Steps) > 0
}

// latest returns a node's last run of a task, or nil.
func (l *simLab) latest(n *simNode, k protocol.Key) *labRun {
	for _, r := range slices.Backward(l.runs) {
		if r.node == n && r.task == k {
			return r
		}
	}
	return nil
}

// run calls ended after the node has been awake for the given time, or soon after the run is stopped.
func (l *simLab) run(n *simNode, k protocol.Key, took time.Duration, ended func()) {
	s := n.s
	if !l.runsProgram(n, k) {
		n.later(10*time.Millisecond, ended)
		return
	}
	r := &labRun{node: n, boot: n.starts, task: k, began: s.now, since: s.now, finished: ended}
	switch {
	case !s.m.Merges():
	case s.net.side[n.id] != 0 && l.offline != succeeds:
		r.outcome, took = l.offline, min(took, s.upTo(20*time.Second))
	case s.rng.Float64() < l.flaky:
		r.outcome = exits
	}
	l.runs = append(l.runs, r)
	if s.m.Ranks.Nodes > 0 {
		r.attempt = beginRanks(r)
	}

	var work func(time.Duration)
	work = func(left time.Duration) {
		began, slept := s.now, n.slept
		n.later(left, func() {
			left -= s.now.Sub(began) - (n.slept - slept)
			switch {
			case left > 0 && r.isLive():
				work(left)
			case r.attempt != nil:
				r.attempt.exited = s.now
			default:
				r.finish()
			}
		})
	}
	work(took)
}

func (r *labRun) markStopped() {
	if r.isLive() {
		r.stopped = r.node.s.now
	}
}

func (r *labRun) finish() {
	r.markStopped()
	if ended := r.finished; ended != nil {
		r.finished = nil
		ended()
	}
}

// stop ends a run after a grace period.
func (l *simLab) stop(n *simNode, k protocol.Key) {
	if !l.runsProgram(n, k) {
		return
	}
	l.stopRank(n, k)
	r := l.latest(n, k)
	if r == nil || !n.running[k] {
		return
	}
	l.interrupt(r)
	if r.attempt != nil {
		r.attempt.closed = true
	}
	n.later(n.s.upTo(n.s.taskTime/5), r.finish)
}

// interrupt checks and records that a node has stopped a run.
func (l *simLab) interrupt(r *labRun) {
	if r.isLive() {
		l.checkStop(r)
		r.markStopped()
	}
}

func (l *simLab) outcome(n *simNode, k protocol.Key) runOutcome {
	if !l.runsProgram(n, k) {
		return succeeds
	}
	return l.latest(n, k).outcome
}

// finish completes the receipt of a run. The function that it returns must be called when that is on disk.
func (l *simLab) finish(n *simNode, e Start, r *protocol.Receipt) (reported func()) {
	if l == nil || !n.s.m.Merges() {
		return func() {}
	}
	if !l.runsProgram(n, e.Task) {
		r.Result = protocol.NewCID(protocol.CodecRaw, r.Inputs[:])
		l.inputs[r.Result] = e.Inputs
		return func() {}
	}

	run := l.latest(n, e.Task)
	r.Result = protocol.NewCID(protocol.CodecRaw, fmt.Append(nil, n.s.seed, len(l.made)))
	l.made[r.Result] = run
	r.AddOutcome(protocol.Outcome{Portable: n.portable && n.s.mutation != portablesRankAlike})
	if run.outcome == exits {
		r.AddOutcome(protocol.Outcome{FailedItems: 1})
		return func() {}
	}
	return func() {
		if l.successes[e.Task].IsZero() {
			l.successes[e.Task] = n.s.now
		}
	}
}

// runsOf returns the runs whose results make up a root.
func (l *simLab) runsOf(root protocol.CID) (runs []*labRun) {
	if r := l.made[root]; r != nil {
		return []*labRun{r}
	}
	for _, in := range l.inputs[root] {
		runs = append(runs, l.runsOf(in.CID)...)
	}
	return runs
}

func (s *sim) portables() Portables {
	out := Portables{}
	for id, n := range s.nodes {
		if n.portable {
			out[id] = true
		}
	}
	return out
}

// lingering adds the nodes to a view that the failure detector has not given up yet.
func (n *simNode) lingering(reached []peer.ID) (view []peer.ID) {
	for _, id := range reached {
		n.sighted[id] = n.s.now
	}
	for _, id := range n.s.ids {
		if n.s.nodes[id].up && n.s.now.Sub(n.sighted[id]) <= n.s.lab.detection {
			view = append(view, id)
		}
	}
	return view
}

// withMissing tells the coordinator of the members that are not in the view, and returns the nodes for SetNodes.
func (n *simNode) withMissing() []Node {
	var missing []Node
	for _, id := range n.s.ids {
		if x := n.s.nodes[id]; !within(n.view, id) {
			portable := x.portable && n.s.mutation != allStationary
			missing = append(missing, Node{ID: id, Slots: 2, Has: x.has(), Offline: true, Silent: n.s.outcomes.isSilent(x), Portable: portable})
		}
	}
	n.s.outcomes.looked(n, missing)
	n.coordinator.SetMissing(missing)
	if n.s.m.Policy.WaitForNode {
		return slices.Concat(n.nodes, missing)
	}
	return n.nodes
}

// Live implements Witness.
func (n *simNode) Live() []protocol.Key {
	if n.s.mutation == workersKeepQuiet {
		return nil
	}
	return n.worker.Live(n.s.job)
}

// FirstRank implements Witness.
func (n *simNode) FirstRank(k protocol.Key) peer.ID {
	if n.s.mutation == firstRanksKeepQuiet {
		return ""
	}
	return n.worker.FirstRank(n.id, n.s.job, k)
}

// Holds implements Witness.
func (n *simNode) Holds(result protocol.CID) bool {
	return n.disk.blocks[result] && n.s.mutation != holdersKeepQuiet
}

// reopen undoes end.
func (n *simNode) reopen() {
	n.ended = false
	n.catalog.reopen()
	n.announce()
	n.spread(protocol.Reopened)
}

// correct answers a void end with what has replaced it.
func (n *simNode) correct(to peer.ID, d *protocol.Done) {
	isVoid := func(f protocol.Signed) bool { return n.plan.Ledger.IsVoid(opened[protocol.Fact](n.s, f.Body)) }
	if !n.ended && to != n.id && slices.ContainsFunc(d.Facts, isVoid) {
		n.s.send(n, to, &protocol.Done{Job: n.s.job, Facts: n.plan.Ledger.Stated(protocol.Reopened)})
	}
}

// amend acts on the records of a job that had ended with the given fact.
func (n *simNode) amend(was *protocol.Fact) {
	var upheld []protocol.Signed
	for _, f := range n.plan.Uphold() {
		f.By, f.At = n.id, n.now()
		upheld = append(upheld, protocol.Signed{Body: protocol.Encode(f)})
	}
	if len(upheld) > 0 {
		n.add(nil, upheld)
	}
	if end := n.plan.Ended(); end != nil {
		if end != was {
			n.spread(end.Kind)
		}
		n.catalog.end(n.coordinator.Ending().Version(), end.Voidable())
	}
}

// reconcile compares the end of the job with the coordinators that are due, as a node's catalog does. Outside a lab,
// it only resolves different ends: a coordinator whose job is still open must learn of the end without this help.
func (n *simNode) reconcile() {
	members, version := n.s.storing(n.view), n.catalog.version
	coordinators := n.s.portables().Stewards(n.s.job, n.s.m.Copies, members)
	due := n.catalog.due(n.now(), members, lists.Without(coordinators, n.id))
	for _, id := range n.s.ids {
		if !slices.Contains(due, id) {
			continue
		}
		n.s.call(n, id, func(ok bool) {
			switch x := n.s.nodes[id]; {
			case !ok || !n.ended:
			case n.s.lab == nil && !x.ended:
			case x.plan == nil: // as repair would
				n.s.send(n, id, n.plan.Ledger.Announce(false, true))
			case x.ended && x.coordinator.Ending().Version() == version:
				n.catalog.agree(id, version)
			default:
				n.amend(n.plan.Ended())
				n.perform(n.coordinator.Ending().Announce(id, within(n.coordinator.Stewards(), n.id), true))
			}
		})
	}
}

// travel takes some nodes away from the others. Each of them may sleep first, or be switched off and start again
// where there is no network.
func (s *sim) travel(side int, lasts time.Duration, nodes ...*simNode) {
	for _, n := range nodes {
		if s.net.side[n.id] != 0 {
			continue
		}
		s.net.side[n.id] = side
		s.after(lasts, func() { delete(s.net.side, n.id) })
		pause, how := min(lasts, s.upTo(lasts*3/2)), s.rng.IntN(3)
		if s.verbose {
			fmt.Printf("%s %02d leaves for %s, and is %s for %s\n", s.now.Sub(s.start), n.index, lasts, []string{"asleep", "off", "on"}[how], pause)
		}
		switch how {
		case 0:
			s.sleep(n, pause)
		case 1:
			s.switchOff(n, pause+time.Millisecond)
		}
	}
}

// sleep suspends a node. It wakes with the view that it had.
func (s *sim) sleep(n *simNode, d time.Duration) {
	if !n.up || n.hung() {
		return
	}
	n.hangs = s.now.Add(d)
	n.slept += d
	for id := range n.sighted {
		n.sighted[id] = n.sighted[id].Add(d)
	}
	boot := n.starts
	s.after(d, func() { // before anything that has waited for the node
		if !n.up || n.starts != boot || d < 5*time.Second {
			return
		}
		for _, r := range s.lab.runs {
			if r.node == n && r.isLive() && (d >= protocol.Grace || !s.m.Policy.Script) {
				r.since = s.now
			}
		}
		s.lab.noteArrival(n)
		n.wake(d)
	})
}

func (s *sim) switchOff(n *simNode, d time.Duration) {
	if !n.up {
		return
	}
	for _, r := range s.lab.runs {
		if r.node == n && r.isLive() {
			r.stopped = s.now
		}
	}
	s.crash(n, false, d)
	s.after(d, func() { s.lab.noteArrival(n) })
}
