package scheduler

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/failure"
)

// A job is out of space if none of its tasks runs, and no node that could run the next has room for it.
// Its tasks outrank its copies, so it then sheds the spare copies of its results, and after that those of
// its inputs. If that does not help and its own data is in the way, it fails (rule R24).

const (
	// ownSpaceWait is how long a job waits for space that its own data takes. It outlasts a disk that
	// another program fills for a moment.
	ownSpaceWait = 30 * time.Second
	// sharedSpaceWait is how long it waits for space that mostly belongs to others. They may be jobs that
	// wait for this one in turn.
	sharedSpaceWait = time.Hour
	// ownSpaceShare is the divisor of the stores' capacity from which a job is in its own way.
	ownSpaceShare = 8
	// negligibleSpace is the size of a job whose failure would free too little. It waits until its deadline.
	negligibleSpace = 1 << 20
)

// spaceStep is the last thing that a job has tried for lack of space.
type spaceStep int

const (
	triedNothing spaceStep = iota
	shedResults
	shedInputs
	waitedForSpace
)

// spaceWait tracks a job's lack of space. Any new result resets it.
//
// Nodes that have refused a task are asked as usual, which costs nothing. Those on which a run has failed
// are not, because it would fail again. Each step forgets both kinds, so the job fails only on evidence that
// is newer than all steps, and a task runs at most once per step on each node.
type spaceWait struct {
	plan     *Plan
	backoffs *nodeBackoffs

	short    map[peer.ID]shortNode
	step     spaceStep
	since    time.Time // of the first step
	shedding bool      // a Shed is in progress
	size     int64     // of the job's inputs and results at the first step
}

// shortNode is the evidence that a node has no space.
type shortNode struct {
	why    string
	failed bool // a run has failed; otherwise the node has refused an offer
}

func newSpaceWait(plan *Plan, backoffs *nodeBackoffs) *spaceWait {
	return &spaceWait{plan: plan, backoffs: backoffs, short: map[peer.ID]shortNode{}}
}

func (w *spaceWait) bid(from peer.ID, b *protocol.Bid) {
	switch {
	case w.bars(from): // the offer was made before the failure
	case b.Full:
		w.short[from] = shortNode{why: protocol.Cut(b.Refusal, protocol.MaxName)}
	default:
		delete(w.short, from)
	}
}

// failed notes a failed run. An at-most-once task has only one node to wait for, and its result is never shed.
func (w *spaceWait) failed(by peer.ID, run *protocol.Failure) {
	if failure.FaultOf(run) == failure.Space && !w.plan.available(run.Task) && !w.plan.Manifest.Policy.Once {
		w.short[by] = shortNode{why: run.Text, failed: true}
	}
}

func (w *spaceWait) progressed() {
	w.step = triedNothing
	w.forget()
}

// bars reports whether a node must not be offered tasks.
func (w *spaceWait) bars(id peer.ID) bool { return w.short[id].failed }

// outputDidNotFit reports whether a run has failed for lack of space since the last step.
func (w *spaceWait) outputDidNotFit() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(w.short)), w.bars)
}

// reason returns why a node has no space, or "".
func (w *spaceWait) reason(id peer.ID) string { return w.short[id].why }

// HasShed reports that a [Shed] is complete.
func (s *Steward) HasShed() { s.space.hasShed() }

func (w *spaceWait) hasShed() {
	w.shedding = false
	w.forget()
}

// forget forgets which nodes were short of space, so that they are asked again.
func (w *spaceWait) forget() {
	for id := range w.short {
		w.backoffs.forgetRefusal(id)
	}
	clear(w.short)
}

// next takes the next step for a job none of whose tasks runs, if it is out of space. Capable returns the
// nodes that can run a stage.
func (w *spaceWait) next(now time.Time, capable func(stage int) []Node, mayFail bool) []Effect {
	short := w.blockers(capable)
	if len(short) == 0 || w.shedding {
		return nil
	}
	committed := w.plan.Ledger.Fact(protocol.Committed) != nil
	switch w.step {
	case triedNothing:
		w.step, w.since = shedResults, now
		w.size = w.plan.Manifest.Bytes + w.plan.resultBytes()
		return w.shed(short, false)
	case shedResults:
		w.step = shedInputs
		return w.shed(short, committed)
	case shedInputs:
		wait, ends := w.timeout(short)
		if !ends || now.Sub(w.since) < wait || !mayFail {
			return nil
		}
		w.step = waitedForSpace
		return w.shed(short, committed) // nodes with other copies may have returned
	}
	return []Effect{w.noSpace(short)}
}

// blockers returns the nodes that lack space, if they are why the job cannot continue.
func (w *spaceWait) blockers(capable func(stage int) []Node) (short []Node) {
	if len(w.short) == 0 || w.plan.Manifest.Policy.Once {
		return nil
	}
	keys := w.plan.Ready(1, w.plan.closed)
	if len(keys) == 0 {
		return nil
	}
	failures := w.plan.Ledger.Failures(keys[0])
	for _, n := range w.plan.votes.eligible(keys[0], capable(keys[0].Stage)) {
		broke := func(f *protocol.Fact) bool { return f.By == n.ID && failure.FaultOf(f.Run) == failure.Node }
		if _, isShort := w.short[n.ID]; isShort {
			short = append(short, n)
		} else if w.backoffs.refused[n.ID] == "" && !slices.ContainsFunc(failures, broke) {
			return nil
		}
	}
	return short
}

// shed starts a Shed. The job first stops reporting the copies of its inputs that it is about to lose.
func (w *spaceWait) shed(nodes []Node, inputs bool) (out []Effect) {
	w.shedding = true
	if commit := w.plan.Ledger.Fact(protocol.Committed); inputs && min(commit.Copies, w.plan.inputCopies()) > 1 {
		out = append(out, Record{Fact: protocol.Fact{Job: w.plan.Job, Kind: protocol.Committed, Copies: commit.Copies, InputCopies: 1}})
	}
	e := Shed{Job: w.plan.Job, Inputs: inputs}
	for _, n := range nodes {
		e.Nodes = append(e.Nodes, n.ID)
	}
	return append(out, e)
}

// timeout returns how long the job waits for space on some nodes, unless it does so until its deadline.
func (w *spaceWait) timeout(nodes []Node) (wait time.Duration, ends bool) {
	m, size := w.plan.Manifest, w.size
	switch {
	case w.outputDidNotFit():
		return ownSpaceWait, true // the node has room, but not enough for this job
	case size < negligibleSpace:
		return 0, false
	case size < capacityOf(nodes)/ownSpaceShare:
		return sharedSpaceWait, true
	}
	return max(ownSpaceWait, OutputWait(m, DataStage(m), 0)), true
}

// noSpace fails the job. Its data is freed, unless a retry would use it.
func (w *spaceWait) noSpace(nodes []Node) Conclude {
	m := w.plan.Manifest
	text := fmt.Sprintf("not enough space: with %d of %d tasks done, the job's inputs take %s and its results %s, with one copy of each",
		w.plan.Done(), m.Tasks(), quantity.FormatBytes(m.Bytes), quantity.FormatBytes(w.plan.resultBytes()))
	if capacity := capacityOf(nodes); capacity > 0 {
		text += fmt.Sprintf(", and the nodes that can run it store %s in all", quantity.FormatBytes(capacity))
	}
	if w.outputDidNotFit() && m.Items == 0 && !w.plan.traits.Scripts {
		text += "; a task's output must fit on one node, and a smaller --split makes it smaller"
	}
	freed := !isRetryable(m) && w.plan.traits.Retention == protocol.KeepNone
	if freed {
		text += "; its space is being freed"
	} else {
		text += "; its finished tasks are kept for meshnode job retry, until meshnode job rm"
	}
	text += "; meshnode df shows what else takes space\n" + Reasons(nodes, func(n *Node) string { return w.reason(n.ID) })
	return Conclude{Job: w.plan.Job, Text: protocol.Cut(text, protocol.MaxText), Freed: freed}
}

// resultBytes returns the size of the results that count. Those that only link the parts add nothing.
func (p *Plan) resultBytes() (sum int64) {
	p.tasks.each(func(k protocol.Key, t *task) {
		if k.Stage <= DataStage(p.Manifest) {
			sum = min(sum+min(t.size, protocol.MaxBytes), protocol.MaxBytes)
		}
	})
	return sum
}

func capacityOf(nodes []Node) (sum int64) {
	for i := range nodes {
		sum += nodes[i].Capacity
	}
	return sum
}
