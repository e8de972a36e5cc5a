package scheduler

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// simOutcomes adds the rules that protect a success to a lab: flushes, holds and proposals (R30 to R33). It
// records the successes that nodes show. The methods that the simulator calls for any scenario accept nil.
type simOutcomes struct {
	mayConflict bool // the sides stay apart for longer than the holds last

	reach     map[peer.ID]*Reach
	holding   map[peer.ID]bool // the node has left the job to heirs
	powerless map[peer.ID]bool // the node is down, and was not seen to exit

	shown     map[string]bool    // the successes that any node has shown; see runNumbers
	lastShown map[peer.ID]string // by node
	onSuccess func()             // called once, when the first success is shown; may be nil
	hasChosen bool
}

func newOutcomes() *simOutcomes {
	return &simOutcomes{
		reach: map[peer.ID]*Reach{}, holding: map[peer.ID]bool{}, powerless: map[peer.ID]bool{},
		shown: map[string]bool{}, lastShown: map[peer.ID]string{},
	}
}

// started follows a node's start.
func (o *simOutcomes) started(n *simNode) {
	if o == nil {
		return
	}
	o.reach[n.id] = NewReach(n.now())
	delete(o.powerless, n.id)
	n.every(time.Second, func() { o.askForNews(n) })
}

// askForNews has the nodes that do not hold the job tell one that does what they know.
func (o *simOutcomes) askForNews(n *simNode) {
	if !o.holding[n.id] || n.ended {
		return
	}
	knowsJob := func(x *simNode) bool { return x != n && x.plan != nil && n.s.talks(n.id, x.id) }
	n.s.each(knowsJob, func(x *simNode) {
		receipts, facts := x.plan.Ledger.Everything()
		n.s.send(x, n.id, &protocol.Done{Job: n.s.job, Receipts: receipts, Facts: facts})
	})
}

// loaded sets the holds of a node's new coordinator.
func (o *simOutcomes) loaded(n *simNode) {
	if o == nil {
		return
	}
	if n.s.mutation != minorityGoesOn {
		n.coordinator.SetReach(o.reach[n.id])
	}
	n.coordinator.SetAwaitsHeirs(n.now(), o.holding[n.id])
}

// looked follows a change of a node's view.
func (o *simOutcomes) looked(n *simNode, missing []Node) {
	if o != nil {
		o.reach[n.id].Update(n.now(), n.nodes, missing)
	}
}

// isSilent reports whether a node that is out of view was not seen to exit.
func (o *simOutcomes) isSilent(n *simNode) bool { return n.up || o != nil && o.powerless[n.id] }

// withholds reports whether a node keeps a message back, because it holds the job.
func (o *simOutcomes) withholds(n *simNode, m protocol.Message) bool {
	if o == nil || !o.holding[n.id] || n.ended {
		return false
	}
	switch m := m.(type) {
	case *protocol.Ping:
		m.Jobs = nil
	case *protocol.Done, *protocol.Announce:
		return true
	}
	return false
}

// heard ends a node's hold, because another node has sent the job's records or their digest.
func (o *simOutcomes) heard(n *simNode, from peer.ID) {
	if o != nil && from != n.id && o.holding[n.id] {
		delete(o.holding, n.id)
		n.coordinator.SetAwaitsHeirs(n.now(), false)
	}
}

// acknowledges is called before a node confirms a write, or shows a success.
func (o *simOutcomes) acknowledges(n *simNode) {
	if o != nil && n.s.mutation != acknowledgesUnflushed {
		n.flush()
	}
}

// observe reads a node's state as a client does, and checks I24: one success never follows another.
func (o *simOutcomes) observe(n *simNode) {
	if o == nil || !n.ended || o.hasChosen {
		return
	}
	o.acknowledges(n)
	st := n.plan.State()
	if st.State != protocol.StateFinal || st.Voidable {
		return
	}
	runs := n.s.lab.runNumbers(st.Root)
	if last := o.lastShown[n.id]; last != "" && last != runs {
		n.s.seen.object("I24: at %s, node %d replaces the success of runs %s by that of %s", n.s.now.Sub(n.s.start), n.index, last, runs)
	}
	o.lastShown[n.id] = runs
	o.shown[runs] = true
	if o.onSuccess != nil {
		n.s.after(0, o.onSuccess)
		o.onSuccess = nil
	}
}

// runNumbers names a success by the runs that it consists of. Two roots may link the same ones.
func (l *simLab) runNumbers(root protocol.CID) string {
	var numbers []int
	for _, r := range l.runsOf(root) {
		numbers = append(numbers, slices.Index(l.runs, r))
	}
	return fmt.Sprint(numbers)
}

// proposalWait is how long a node waits for a coordinator that is in its view, but does not answer.
const proposalWait = 15 * time.Second

// propose sends the job's root to the other coordinators. It returns a function that waits for their answers, and
// then reports whether the job may end.
func (o *simOutcomes) propose(n *simNode) (await func(then func(mayEnd bool))) {
	if o == nil {
		return func(then func(bool)) { then(true) }
	}
	s, proposer, began := n.s, n.coordinator.Proposer(), n.s.now
	q := proposer.Propose()
	isOpposed := false
	waiting := map[peer.ID]bool{}
	for _, id := range n.coordinator.Stewards() {
		if id == n.id || s.mutation == neverPropose {
			continue
		}
		waiting[id] = true
		n.put(Ask{To: id}, func(x *simNode, _ Ask, answer func(Reply)) {
			answer(Reply{Held: []bool{o.opposes(x, n.id, q)}})
		}, func(r Reply) {
			isOpposed = isOpposed || slices.Contains(r.Held, true)
			if r.Gone == "" {
				delete(waiting, id)
			}
		})
	}

	await = func(then func(bool)) {
		maps.DeleteFunc(waiting, func(id peer.ID, _ bool) bool { return !within(n.view, id) })
		if len(waiting) > 0 && s.now.Sub(began) < proposalWait {
			n.later(10*time.Millisecond, func() { await(then) })
			return
		}
		then(proposer.End(n.now()) && !isOpposed)
	}
	return await
}

// opposes answers a proposal on node x.
func (o *simOutcomes) opposes(x *simNode, from peer.ID, q *protocol.Proposal) bool {
	x.deliver(from, &protocol.Done{Job: q.Job, Receipts: q.Receipts})
	opposes := x.coordinator.Proposer().Opposes(q.Root)
	if opposes && x.ended {
		x.s.send(x, from, &protocol.Done{Job: q.Job, Facts: x.plan.Ledger.Stated(protocol.Final)})
	}
	o.acknowledges(x)
	return opposes
}

// stopCleanly hands the job and its results to the nodes that are up, and stops a node for some time.
func (o *simOutcomes) stopCleanly(n *simNode, d time.Duration) {
	s := n.s
	if n.plan != nil && (n.ended || !o.holding[n.id]) {
		receipts, facts := n.plan.Ledger.Everything()
		s.each(up, func(heir *simNode) {
			if heir == n {
				return
			}
			maps.Copy(heir.disk.blocks, n.disk.blocks)
			heir.deliver(n.id, &protocol.Done{Job: s.job, Receipts: receipts, Facts: facts})
			o.holding[n.id] = s.mutation != forgetHeirs
		})
	}
	s.switchOff(n, d)
}

// cutPower stops a node without warning. It returns after some time, without its unflushed writes.
func (o *simOutcomes) cutPower(n *simNode, d time.Duration) {
	if !n.up {
		return
	}
	n.s.switchOff(n, d)
	o.powerless[n.id] = true
	n.disk = newDisk()
	if n.flushed != nil {
		n.disk = n.flushed
		n.flush()
	}
}
