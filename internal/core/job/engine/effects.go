package engine

import (
	"context"
	"crypto/rand"
	"log/slog"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// perform carries out the effects that the state machines return.
func (l *loop) perform(now time.Time, effects []scheduler.Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case scheduler.Send:
			l.send(e.To, e.Message)
		case scheduler.Start:
			l.spans.start(now, e, nil)
		case scheduler.Fetch:
			if j := l.jobs[e.Job]; j != nil {
				l.spans.executor.Prefetch(j.plan.Manifest, e)
			}
		case scheduler.Stop:
			l.spans.stop(e)
			l.stopSeat(e)
		case scheduler.Recall:
			if t := l.spans.running[jobTask{e.Job, e.Task}]; t != nil {
				l.spans.collect(now, t.span)
			}
		case scheduler.Granted:
			if granted := l.granted[e.Slot]; granted != nil {
				delete(l.granted, e.Slot)
				close(granted)
			}
		case scheduler.Stole:
			for _, id := range l.coordinatorsOf(e.Job) {
				l.send(id, &protocol.Stolen{Job: e.Job, From: e.From, Tasks: e.Tasks})
			}
		case scheduler.GaveBack:
			for _, id := range l.coordinatorsOf(e.Job) {
				l.send(id, &protocol.Return{
					Job: e.Job, Tasks: e.Tasks, Unreached: e.Unreached, Exit: e.Exit, Superseded: e.Superseded, Preempted: e.Preempted,
				})
			}
		case scheduler.Check:
			l.checkResults(e)
		case scheduler.Settle:
			l.settle(e)
		case scheduler.Sample:
			f := protocol.Fact{Job: e.Job, Kind: protocol.Sampled, Root: e.Root}
			_, _ = rand.Read(f.Seed[:]) // never fails
			l.publish(now, f)
		case scheduler.Record:
			l.publish(now, e.Fact)
		case scheduler.Conclude:
			if j := l.jobs[e.Job]; j != nil {
				l.publish(now, j.plan.FailedFact(e))
			}
		case scheduler.Shed:
			l.shed(e)
		case scheduler.Unknown:
			if j := l.jobs[e.Job]; j != nil {
				l.publish(now, j.plan.LostFacts(e)...)
			}
		case scheduler.Noted:
			l.Logger.LogAttrs(context.Background(), slog.LevelInfo, e.What,
				slog.String("job", e.Job.String()), slog.String("task", e.Task.String()), slog.String("peer", e.Peer.String()), slog.String("why", e.Why))
		}
	}
}

// publish dates and signs one or more facts of a job, adds them to its ledger and sends them to its coordinators.
// Adding causes a tick, which would repeat the rest of a decision, so the facts of one decision must come together.
func (l *loop) publish(now time.Time, facts ...protocol.Fact) {
	j := l.jobs[facts[0].Job]
	if j == nil {
		return
	}
	if b, ok := l.sign(now, facts...); ok {
		l.add(now, j, b)
		l.forward(now, j, b)
	}
}

// sign dates and signs facts. It logs a failure.
func (l *loop) sign(now time.Time, facts ...protocol.Fact) (b ledger.Batch, ok bool) {
	for _, f := range facts {
		f.At = now
		fact, err := ledger.SignFact(&l.Cluster.Seen, f, l.Cluster.Key())
		if err != nil {
			l.Logger.Error("failed to sign a fact", "job", f.Job, "error", err)
			return b, false
		}
		b.Facts = append(b.Facts, fact)
	}
	return b, true
}

// forward sends records to a job's coordinators until they acknowledge them.
func (l *loop) forward(now time.Time, j *job, b ledger.Batch) {
	receipts, facts := make([]protocol.SignedReceipt, len(b.Receipts)), make([]protocol.Signed, len(b.Facts))
	for i, r := range b.Receipts {
		receipts[i] = r.Signed
	}
	for i, f := range b.Facts {
		facts[i] = f.Signed
	}
	for _, d := range scheduler.Batches(j.plan.Job, receipts, facts) {
		l.perform(now, l.courier.Post(now, d, l.Cluster.Others(j.coordinator.Stewards())))
	}
}

// confirm returns the root of which this node holds a copy that counts, or the zero CID; see scheduler.Steward.Confirm.
func (l *loop) confirm(now time.Time, j *job) protocol.CID {
	if len(j.unwritten) > 0 || l.Cluster.Leaving() {
		return ""
	}
	return j.coordinator.Confirm(now)
}

// shed makes room for a job's tasks (rule R24).
func (l *loop) shed(e scheduler.Shed) {
	j := l.jobs[e.Job]
	if j == nil {
		return
	}
	l.Logger.Info("a job is out of space, and gives up spare copies", "job", e.Job, "inputs", e.Inputs)
	l.background(func(ctx context.Context) func(time.Time) {
		l.Cluster.Capacities(ctx) // the coordinator compares the job with them
		l.Replicas.Space.ReclaimFor(ctx, replica.Reclaim{Job: e.Job, Inputs: e.Inputs}, e.Nodes...)
		return func(time.Time) { j.coordinator.HasShed() }
	})
}

// checkResults asks all nodes for results that could not be read. Those that no node has are marked
// as lost, so their tasks run again.
func (l *loop) checkResults(e scheduler.Check) {
	j := l.jobs[e.Job]
	if j == nil || j.checking[e.Task] {
		return
	}
	j.checking[e.Task] = true
	results := make([]protocol.CID, len(e.Deps))
	var q replica.Query
	for i, k := range e.Deps {
		switch results[i], _ = j.plan.Result(k); {
		case !results[i].Defined():
		case j.plan.HeldAlone(k):
			q.Blocks = append(q.Blocks, results[i])
		default:
			q.Roots = append(q.Roots, results[i])
		}
	}
	l.background(func(ctx context.Context) func(time.Time) {
		holders := l.Replicas.Find(ctx, q)
		return func(now time.Time) {
			delete(j.checking, e.Task)
			for i, k := range e.Deps {
				l.perform(now, j.coordinator.Checked(k, results[i], len(holders[results[i]]) > 0))
			}
			if !j.ended {
				l.tickJob(now, j)
			}
			j.noteMilestone()
		}
	})
}
