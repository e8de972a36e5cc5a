package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// perform carries out what the machines want done.
func (l *loop) perform(now time.Time, effects []scheduler.Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case scheduler.Send:
			l.send(e.To, e.Message)
		case scheduler.Start:
			l.begin(now, e)
		case scheduler.Fetch:
			l.fetch(e)
		case scheduler.Stop:
			if t := l.running[jobTask{e.Job, e.Task}]; t != nil {
				t.cancel()
			}
		case scheduler.Recall:
			if t := l.running[jobTask{e.Job, e.Task}]; t != nil {
				l.collect(now, t.span)
			}
		case scheduler.Granted:
			if granted := l.granted[e.Slot]; granted != nil {
				delete(l.granted, e.Slot)
				close(granted)
			}
		case scheduler.Stole:
			l.stole(e)
		case scheduler.GaveBack:
			l.gaveBack(e)
		case scheduler.Check:
			l.check(e)
		case scheduler.Settle:
			l.settle(e)
		case scheduler.Conclude:
			l.state(now, protocol.Fact{Job: e.Job, Kind: protocol.Failed, At: now, Text: e.Text})
		case scheduler.Unknown:
			l.unknown(now, e)
		case scheduler.Noted:
			l.n.log.LogAttrs(context.Background(), slog.LevelInfo, e.What, slog.String("job", e.Job.String()), slog.String("task", e.Task.String()), slog.String("peer", e.Peer.String()), slog.String("why", e.Why))
		}
	}
}

// stole tells the stewards of tasks that this node has taken them from another.
func (l *loop) stole(e scheduler.Stole) {
	j := l.jobs[e.Job]
	if j == nil {
		return
	}
	for _, id := range l.stewardsOf(e.Job) {
		l.send(id, &protocol.Stolen{Job: e.Job, From: e.From, Tasks: e.Tasks})
	}
}

// gaveBack tells the stewards of tasks that this node no longer holds them.
func (l *loop) gaveBack(e scheduler.GaveBack) {
	for _, id := range l.stewardsOf(e.Job) {
		l.send(id, &protocol.Return{Job: e.Job, Tasks: e.Tasks})
	}
}

// fetch brings what tasks that wait here read, unless enough is being fetched: each will
// bring what it lacks.
func (l *loop) fetch(e scheduler.Fetch) {
	j := l.jobs[e.Job]
	if j == nil {
		return
	}
	select {
	case l.n.fetching <- struct{}{}:
	default:
		return
	}
	m := j.plan.Manifest
	l.n.wg.Go(func() {
		defer func() { <-l.n.fetching }()
		ctx, cancel := context.WithTimeout(l.n.ctx, fetchWait)
		defer cancel()
		l.n.runner.Prefetch(ctx, m, e.Tasks)
	})
}

// Bounds of fetching ahead.
const (
	maxFetching = 8
	fetchWait   = time.Minute
)

// state signs a fact of this node's and spreads it.
func (l *loop) state(now time.Time, f protocol.Fact) {
	j := l.jobs[f.Job]
	if j == nil {
		return
	}
	signed, open, err := l.n.signFact(f)
	if err != nil {
		l.n.log.Error("fact not signed", "job", f.Job, "error", err)
		return
	}
	o := opened{facts: []openFact{{signed, open}}}
	l.add(now, j, o)
	l.tell(now, j, o)
}

// unknown states of tasks that they are lost with the one node that might run
// them.
func (l *loop) unknown(now time.Time, e scheduler.Unknown) {
	j := l.jobs[e.Job]
	if j == nil {
		return
	}
	for _, k := range e.Tasks {
		inputs, _ := j.plan.InputsDigest(k)
		c := scheduler.ChosenFor(e.Job, j.plan.Manifest, k)
		l.state(now, protocol.Fact{Job: e.Job, Kind: protocol.FailedRun, At: now, Run: &protocol.Failure{
			Task: k, Inputs: inputs, Kind: protocol.FailUnknown, Text: scheduler.LostText(c.ID),
		}})
	}
}

// signFact signs a fact of this node's and returns it as others read it: times
// lose their last digits on the way, and in the order of a ledger what differs
// by them is two.
func (n *Node) signFact(f protocol.Fact) (protocol.Signed, *protocol.Fact, error) {
	signed, err := protocol.SignFact(f, n.mesh.Key())
	if err != nil {
		return protocol.Signed{}, nil, err
	}
	open, err := protocol.OpenFact(signed)
	return signed, open, err
}

// tell brings receipts and facts of this node to the job's stewards.
func (l *loop) tell(now time.Time, j *job, o opened) {
	receipts, facts := make([]protocol.SignedReceipt, len(o.receipts)), make([]protocol.Signed, len(o.facts))
	for i, r := range o.receipts {
		receipts[i] = r.signed
	}
	for i, f := range o.facts {
		facts[i] = f.signed
	}
	for _, d := range scheduler.Batches(j.plan.Job, receipts, facts) {
		l.perform(now, l.courier.Post(now, d, others(j.steward.Stewards(), l.n.id)))
	}
}

func others(list []peer.ID, self peer.ID) []peer.ID {
	var out []peer.ID
	for _, id := range list {
		if id != self {
			out = append(out, id)
		}
	}
	return out
}

// opened is what a message brought, checked: signatures hold and bounds too.
type opened struct {
	receipts []openReceipt
	facts    []openFact
	onDisk   bool // where they came from
}

type openReceipt struct {
	signed protocol.SignedReceipt
	open   *protocol.Receipt
}

type openFact struct {
	signed protocol.Signed
	open   *protocol.Fact
}

// add joins checked receipts and facts into a job's ledger, in memory and on
// disk, and acts on how they change it.
func (l *loop) add(now time.Time, j *job, o opened) {
	var receipts []openReceipt
	var facts []storage.Pair
	var events []scheduler.Effect
	stopped := false
	for _, r := range o.receipts {
		if !l.n.takes(j.plan.Manifest, r.open.Task) || !j.plan.AddReceipt(r.signed, r.open) {
			continue
		}
		receipts = append(receipts, r)
		events = append(events, j.steward.Received(now, r.open)...)
	}
	for _, f := range o.facts {
		if !l.n.allows(j.plan.Manifest, f.open) {
			continue
		}
		if !j.plan.AddFact(f.signed, f.open) {
			continue
		}
		facts = append(facts, factOnDisk(j.plan.Job, f.signed))
		stopped = stopped || f.open.Kind == protocol.Stopped
		if run := f.open.Run; run != nil {
			j.steward.FailedRun(now, f.open.By, run)
		}
	}
	if o.onDisk {
		j.steward.Resumed()
	} else {
		j.keep(l.n, append(receiptsOnDisk(j.plan.Job, receipts), facts...))
	}
	if stopped && !j.ended {
		l.stop(now, j)
	}
	l.perform(now, events)
	if !j.ended && j.plan.Ended() != nil {
		l.end(now, j)
	}
	if !j.ended {
		l.perform(now, j.steward.Tick(now))
	}
}

// end acts on a job's end: nothing of it runs here any more, and whoever was
// working for it hears of it.
func (l *loop) end(now time.Time, j *job) {
	l.perform(now, j.steward.Tick(now)) // frees reservations
	j.ended, j.endedAt = true, now
	close(j.over)
	id := j.plan.Job
	l.perform(now, l.worker.Drop(id))
	fact := j.plan.Ended()
	l.n.log.Info("job ended", "job", id, "how", fact.Kind, "why", fact.Text)
	l.spread(j, fact.Kind)
	note(l.n.short.ended)
}

// stop acts on a job's being stopped: nothing that waits here begins any more.
func (l *loop) stop(now time.Time, j *job) {
	l.perform(now, l.worker.Unqueue(j.plan.Job))
	l.spread(j, protocol.Stopped)
}

// spread tells facts of a kind to whoever works for a job.
func (l *loop) spread(j *job, kind protocol.FactKind) {
	ends := j.plan.Ledger.Stated(kind)
	for _, to := range others(j.steward.Involved(), l.n.id) {
		l.send(to, &protocol.Done{Job: j.plan.Job, Facts: ends})
	}
}
