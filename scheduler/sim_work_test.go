package scheduler

import (
	"fmt"
	"maps"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// disk is the state that survives a restart, unless the disk is lost too.
type disk struct {
	receipts []protocol.SignedReceipt
	facts    []protocol.Signed
	has      map[string]bool       // the encoded receipts and facts
	results  map[protocol.CID]bool // of receipts[:indexed]
	indexed  int
	blocks   map[protocol.CID]bool
	forgot   bool // the job has expired and was forgotten
	full     bool
	late     []func() // refused writes, to perform when there is space
}

func newDisk() *disk {
	return &disk{has: map[string]bool{}, results: map[protocol.CID]bool{}, blocks: map[protocol.CID]bool{}}
}

func (d *disk) receipt(r protocol.SignedReceipt) {
	if d.full {
		d.late = append(d.late, func() { d.receipt(r) })
		return
	}
	if !d.has[string(r.Body)] {
		d.has[string(r.Body)], d.receipts = true, append(d.receipts, r)
	}
}

func (d *disk) fact(f protocol.Signed) {
	if d.full {
		d.late = append(d.late, func() { d.fact(f) })
		return
	}
	if !d.has[string(f.Body)] {
		d.has[string(f.Body)], d.facts = true, append(d.facts, f)
	}
}

// perform carries out effects.
func (n *simNode) perform(effects []Effect) {
	for _, e := range effects {
		n.s.noteEffect(n.id, e)
		switch e := e.(type) {
		case Send:
			if a, award := e.Message.(*protocol.Award); award {
				n.s.seen.awarded(n, a)
				n.checkAward(a)
				n.s.lab.awarded(n, a)
			}
			if r, release := e.Message.(*protocol.Release); release && n.s.stores != nil {
				n.s.seen.released(n, r)
			}
			n.s.send(n, e.To, e.Message)
		case Start:
			n.begin(e)
		case Stop:
			n.s.lab.stop(n, e.Task)
			if isSeat := n.s.m.Ranks.Nodes > 0 && n.spans[e.Task] == nil; !isSeat {
				n.running[e.Task] = false
			}
			if n.s.service != nil {
				n.stopReplica(e.Task)
			}
		case Recall:
			if span := n.spans[e.Task]; span != nil && n.s.mutation != neverRecall {
				n.collect(span)
			}
		case Stole:
			n.s.seen.thefts++
			for _, id := range n.coordinator.Stewards() {
				n.s.send(n, id, &protocol.Stolen{Job: e.Job, From: e.From, Tasks: e.Tasks})
			}
		case GaveBack:
			for _, id := range n.coordinator.Stewards() {
				n.s.send(n, id, &protocol.Return{Job: e.Job, Tasks: e.Tasks, Exit: e.Exit, Superseded: e.Superseded, Unreached: e.Unreached})
			}
		case Check:
			n.check(e)
		case Settle:
			n.settle(e)
		case Sample:
			n.drawSample(e)
		case Record:
			if e.Fact.Kind == protocol.Final {
				n.confirmedFinal(e.Fact)
			}
			if e.Fact.Kind != omitted[n.s.mutation] {
				n.state(e.Fact)
			}
		case Conclude:
			if n.plan != nil {
				n.state(n.plan.FailedFact(e))
			}
		case Shed:
			n.shed(e)
		case Unknown:
			lost := n.plan.LostFacts(e)
			for _, f := range lost {
				n.s.seen.failed(n, f.Run.Task, f.Run)
			}
			n.state(lost...)
		case Noted:
			if n.s.verbose {
				fmt.Printf("%s %x %s %s by %x: %s\n", n.s.now.Sub(n.s.start), n.id[2:], e.What, e.Task, e.Peer, e.Why)
			}
			if e.What == "claim lost" || e.What == "slow task offered again" {
				n.s.seen.excuses++
			}
			switch e.What {
			case "slow task offered again":
				n.s.seen.backups++
			case "claim lost":
				n.s.seen.unheard[run{e.Task, e.Peer}] = true
			}
		}
	}
}

// run starts a task and returns its run time.
func (n *simNode) run(e Start) time.Duration {
	s := n.s
	s.seen.started(n, e.Task)
	n.lifeBegins()
	n.running[e.Task] = true
	isConcat := s.m.Stages[e.Task.Stage].Kind == protocol.ConcatStage
	longest := s.taskTime
	if isConcat && s.concatTime > 0 {
		longest = s.concatTime
	}
	took := time.Duration(float64(s.upTo(longest)+time.Millisecond) * n.speed)
	// A backup run needs a finished task to compare with, so a program's first task always ends.
	rescuable := e.Task.Index > 0 || isConcat
	if s.stuck > 0 && s.rng.IntN(4) == 0 && rescuable {
		s.stuck--
		took = 24 * time.Hour // unless another node finishes it and this one is released
	}
	if s.overruns > 0 && s.rng.Float64() < s.overruns {
		took = s.upTo(time.Second)
	}
	return s.defects.started(n, e, took)
}

// conclude ends a run with a receipt, with a failure from the scenario, or with an input that no
// reachable node holds.
func (n *simNode) conclude(e Start, took time.Duration, goesOn bool) {
	if !goesOn {
		n.worker.Told(e.Job, e.Task)
		return
	}
	if f := n.failure(e); f != nil {
		f.Task, f.Inputs, f.Text = e.Task, inputsOf(e), string(f.Kind)
		n.s.seen.failed(n, e.Task, f)
		n.state(protocol.Fact{Kind: protocol.FailedRun, Run: f})
		n.worker.Told(e.Job, e.Task)
		return
	}
	n.finish(e, took)
}

func inputsOf(e Start) protocol.Digest {
	var cids []protocol.CID
	for _, in := range e.Inputs {
		cids = append(cids, in.CID)
	}
	return protocol.InputsDigest(e.Task.Index, cids)
}

func (n *simNode) failure(e Start) *protocol.Failure {
	s := n.s
	if s.lab.outcome(n, e.Task) == hostFails {
		return &protocol.Failure{Kind: protocol.FailHost}
	}
	if f := s.defects.failure(n, e); f != nil {
		return f
	}
	if s.failing[e.Task] {
		return &protocol.Failure{Kind: protocol.FailExit, Code: 3}
	}
	if n.disk.full || !n.hasRoomFor(e.Task) {
		return &protocol.Failure{Kind: protocol.FailHost, Code: protocol.NoRoom}
	}
	if s.rng.Float64() < s.hostFailures {
		return &protocol.Failure{Kind: protocol.FailHost}
	}
	source := s.m.Stages[e.Task.Stage].IsSource()
	if s.life != nil && source {
		return n.unreadable()
	}
	if source && s.now.Before(s.start.Add(s.away)) {
		return &protocol.Failure{Kind: protocol.FailInput, Lost: simSplits}
	}
	for _, in := range e.Inputs {
		if in.CID != simSplits && len(n.holders(in.CID)) == 0 {
			return &protocol.Failure{Kind: protocol.FailInput, Lost: in.CID}
		}
	}
	return nil
}

// holders returns the reachable nodes that hold a result, possibly including this one.
func (n *simNode) holders(c protocol.CID) []peer.ID {
	var out []peer.ID
	n.s.each(up, func(x *simNode) {
		if x.disk.blocks[c] && (x == n || n.s.talks(n.id, x.id)) {
			out = append(out, x.id)
		}
	})
	return out
}

// fetch copies a result to this node if a node in from has it.
func (n *simNode) fetch(c protocol.CID, from []peer.ID) bool {
	for _, id := range from {
		if n.s.nodes[id].disk.blocks[c] {
			n.disk.blocks[c] = true
		}
	}
	return n.disk.blocks[c]
}

func (n *simNode) finish(e Start, took time.Duration) {
	s := n.s
	var cids []protocol.CID
	for _, in := range e.Inputs {
		cids = append(cids, in.CID)
	}
	r := protocol.Receipt{Job: s.job, Task: e.Task, Inputs: inputsOf(e), Worker: n.id, Took: took, Size: s.bytes}
	r.Result = n.falsify(simResultIn(s.m, e.Task, cids))
	if s.random {
		r.Result = s.randomResult(e)
	} else if s.m.Mode == protocol.Provenance {
		r.Result = protocol.NewCID(protocol.CodecRaw, []byte(fmt.Sprint(r.Result, s.rng.IntN(4))))
	}
	if s.stores != nil {
		r.Size = s.stores.results[e.Task]
		s.stores.sizes[r.Result] = r.Size
	}
	if s.defects.fails(n, e.Task) {
		r.Result = protocol.NewCID(protocol.CodecRaw, []byte(fmt.Sprint("failed ", r.Result)))
		r.AddOutcome(protocol.Outcome{FailedItems: 1})
	}
	succeeded := s.lab.finish(n, e, &r)
	signed := protocol.SignedReceipt{Body: protocol.Encode(r)}
	s.seen.ran[string(signed.Body)] = true
	n.disk.blocks[r.Result] = true
	join := n.joinOf(&r)
	told := func() {
		if n.plan != nil {
			n.disk.receipt(signed) // even if the ledger has no room for it
		}
		s.step()
		succeeded()
		n.tell(append([]protocol.SignedReceipt{signed}, join...), nil)
		n.worker.Told(s.job, e.Task)
		if n.plan != nil {
			n.perform(n.coordinator.Confirmed(n.now(), n.id, n.confirm()))
		}
	}
	if s.inline {
		signed.Block = []byte{1}
		told()
		return
	}
	// it is copied during settlement, with its parts and their receipts
	if s.m.Stages[e.Task.Stage].Kind == protocol.ConcatStage || n.plan != nil && n.plan.Uncommitted() {
		told()
		return
	}
	copies := CopiesOf(s.job, s.m, e.Task, r.Size, r.Took)
	if Repeatable(s.m) {
		told()
		told = func() {}
	}
	n.place(signed, copies.Targets(n.id, n.view), copies.Count, told)
}

// place copies a result and its receipt to the first targets that respond, one at a time.
func (n *simNode) place(r protocol.SignedReceipt, targets []peer.ID, copies int, then func()) {
	c := opened[protocol.Receipt](n.s, r.Body).Result
	if copies <= 0 || len(targets) == 0 {
		then()
		return
	}
	n.s.call(n, targets[0], func(ok bool) {
		x := n.s.nodes[targets[0]]
		takes := ok && !x.draining && !x.disk.full && x.admits(protocol.SpaceStandby, c)
		if takes && x.fetch(c, append(n.holders(c), n.id)) && x.hold(c, r) {
			copies--
		}
		n.place(r, targets[1:], copies, then)
	})
}

// hold stores a copy and its receipt, unless the job has expired.
func (n *simNode) hold(c protocol.CID, r protocol.SignedReceipt) bool {
	if n.s.mutation == bareCopies {
		n.disk.blocks[c] = true
		return true
	}
	n.know()
	if n.plan == nil {
		n.disk.forgot = true // the node considers the job expired, so the fetched block has no receipt
		return false
	}
	n.disk.blocks[c] = true
	n.disk.receipt(r)
	n.add([]protocol.SignedReceipt{r}, nil)
	return true
}

// check looks for the results of e.Deps, and marks those that no node holds as lost.
func (n *simNode) check(e Check) {
	if n.checking[e.Task] {
		return
	}
	n.checking[e.Task] = true
	n.later(20*time.Millisecond+n.s.upTo(100*time.Millisecond), func() {
		delete(n.checking, e.Task)
		if n.plan == nil {
			return
		}
		for _, d := range e.Deps {
			c, _ := n.plan.Result(d)
			if !c.Defined() || n.s.mutation == ignoreLoss {
				continue
			}
			held := len(n.holders(c)) > 0
			if !held {
				n.s.seen.excuses++ // its task runs again
				n.s.seen.lost++
				n.s.seen.missed[c] = true
			}
			n.perform(n.coordinator.Checked(d, c, held))
		}
		if !n.ended {
			n.perform(n.coordinator.Tick(n.now()))
		}
	})
}

// settle replicates the job's result, and then records the job as final.
func (n *simNode) settle(e Settle) {
	if n.settling {
		return
	}
	if n.s.mutation == finalAtOnce {
		n.s.seen.finals(n, []protocol.CID{e.Root}, min(n.s.m.Copies, len(n.view)))
		n.state(protocol.Fact{Kind: protocol.Final, Root: e.Root})
		return
	}
	n.settling = true
	deps := n.plan.Joins()
	joined, _ := n.plan.Results(deps)
	if n.s.loseParts > 0 {
		n.s.loseParts--
		n.s.loseResult(joined[n.s.rng.IntN(len(joined))])
	}
	parts, vouchers := n.plan.Results(e.Parts)
	last, more := n.plan.Results(e.Last)
	maps.Copy(vouchers, more)
	n.s.parts[e.Root], n.s.joins[e.Root] = parts, append(last, e.Root)
	m, plan := NewSettlement(e.Job, parts, last, n.s.m.Copies, n.view, n.s.storing(n.view)), n.plan
	m.TakeTurns(plan.Turns(e.Parts))
	m.SetPartSize(plan.ResultSize() / int64(len(e.Parts)))
	epoch := plan.Ledger.Epoch()
	settled := func(mayEnd bool) {
		n.settling = false
		switch {
		case n.ended || n.plan != plan:
		case m.Failed() != "":
			n.check(Check{Task: protocol.Key{Stage: DataStage(n.s.m)}, Deps: deps})
		case mayEnd && n.plan.Root() == e.Root && plan.Ledger.Epoch() == epoch: // the root has not changed in the meantime
			n.s.seen.finals(n, joined, m.Copies())
			n.s.seen.spotChecked(n, e.Root)
			n.state(n.plan.FinalFact(m.Copies()))
		}
	}
	awaitAnswers := n.s.outcomes.propose(n)
	n.pursue(m, n.carryBlocks(vouchers), func() { awaitAnswers(settled) })
}
