package engine

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/verify"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Receive verifies a peer's message and passes it to the loop. It does the slow work, such as
// checking signatures and reading the disk, in the caller's goroutine. It is called in order for
// each peer.
func (e *Engine) Receive(ctx context.Context, from peer.ID, m protocol.Message) {
	known := func(job protocol.CID) bool {
		err := e.ensureJob(ctx, job, from)
		if errors.Is(err, errErased) {
			e.answerErased(from, job, m)
		} else if err != nil && ctx.Err() == nil {
			e.Cluster.RefuseErr(rpc.WithCause(api.RefusedJob, err))
		}
		return err == nil
	}
	handle := func(now time.Time) { e.loop.dispatcher.handle(now, from, m) }
	switch m := m.(type) {
	case *protocol.Offer:
		if isErased := e.loadArchived(ctx, m.Job); isErased { // so that the sender learns of its end
			e.tellRemoval(from, m.Job)
			return
		}
		if m.Seat != nil && !known(m.Job) {
			return
		}
		missing, full := e.missingBytes(ctx, m.Inputs), e.diskFull()
		handle = func(now time.Time) { e.loop.dispatcher.onOffer(now, from, m, missing, full) }
	case *protocol.Award:
		if len(m.Tasks) > 0 && !known(m.Job) {
			return // the coordinator offers the tasks again when it sees no claim
		}
	case *protocol.Loot:
		if len(m.Tasks) > 0 && !known(m.Job) {
			return
		}
	case *protocol.Announce:
		if !known(m.Job) {
			return
		}
	case *protocol.Seat:
		if m.Step == protocol.SeatAsk && e.Cluster.HasRole(from, protocol.RoleWork) {
			known(m.Job) // the loop refuses the seat of a job that it lacks
		}
	case *protocol.Steal:
		if err := verify.CheckRole(from, protocol.RoleWork, e.Cluster.Roles); err != nil {
			e.Cluster.Refuse(api.RefusedSigner)
			return
		}
	case *protocol.Done:
		if !known(m.Job) {
			return
		}
		b, err := e.verify.OpenFrom(ctx, from, m)
		if errors.Is(err, storage.ErrFull) { // a coordinator that ignored the receipts would have their tasks run again
			for i, r := range b.Receipts {
				b.Receipts[i].Unstored = r.Signed.Block != nil
			}
		} else if err != nil {
			e.Cluster.RefuseErr(err)
			e.Logger.Warn("dropped invalid receipts", "peer", from, "job", m.Job, "error", err)
			return
		}
		handle = func(now time.Time) { e.loop.dispatcher.onDone(now, from, m, b) }
	}
	e.loop.PostFrom(ctx, from, handle)
}

// missingBytes returns the size of the inputs that this node does not have.
func (e *Engine) missingBytes(ctx context.Context, inputs []protocol.Sized) int64 {
	var missing int64
	for _, in := range inputs {
		if has, err := e.Store.Has(ctx, in.CID); err != nil || !has {
			missing += min(in.Size, math.MaxInt64-missing)
		}
	}
	return missing
}

// dispatcher passes messages to the state machines, and sends the replies. The loop owns it.
//
// It acknowledges records only while all records of their job are on disk. The worker gets only tasks
// that the manifest has. A peer gets the receipts of a job at most once in replyEvery,
// while its coordinators stay the same.
type dispatcher struct {
	*deps
	loop    *loop
	acks    ackQueue
	replies replyLimiter
}

// handle handles a message that Receive has checked, or that this node sent to itself.
func (in *dispatcher) handle(now time.Time, from peer.ID, m protocol.Message) {
	switch m := m.(type) {
	case *protocol.Offer:
		in.onOffer(now, from, m, 0, in.diskFull())
	case *protocol.Bid:
		if m.Wake && in.loop.open.byID[m.Job] == nil { // return the worker's ticket
			in.loop.send(from, &protocol.Award{Job: m.Job, Reservation: m.Reservation})
		} else if j := in.loop.jobs[m.Job]; j == nil && !in.loop.parking.IsParked(m.Job) {
			in.Cluster.Refuse(api.RefusedJob)
		} else if j != nil && !j.ended {
			in.loop.perform(now, j.coordinator.Bid(now, from, m))
			in.loop.open.update(j)
		}
	case *protocol.Award:
		if slices.ContainsFunc(m.Others, in.loop.members.lacksRanks) {
			m.Others = nil // the worker then returns the task
		}
		if needs, ok := in.acceptTasks(m.Job, &m.Tasks, &m.Turn); ok {
			in.loop.perform(now, in.loop.worker.Awarded(now, from, m, needs))
		}
	case *protocol.Loot:
		if needs, ok := in.acceptTasks(m.Job, &m.Tasks, &m.Turn); ok {
			in.loop.perform(now, in.loop.worker.Looted(now, from, m, needs))
		}
	case *protocol.Seat:
		in.onSeat(now, from, m)
	case *protocol.Ping:
		in.loop.heartbeater.receive(now, from, m)
	case *protocol.Ack:
		in.loop.courier.Acked(from, m)
		if j := in.loop.open.byID[m.Job]; j != nil {
			in.loop.perform(now, j.coordinator.Confirmed(now, from, m.Root))
		}
	case *protocol.Announce:
		in.onAnnounce(now, from, m)
	case *protocol.Steal:
		in.loop.perform(now, in.loop.worker.Asked(now, from, m))
	case *protocol.Stolen:
		if j := in.loop.open.byID[m.Job]; j != nil {
			j.coordinator.Stolen(now, from, m)
			in.loop.open.update(j)
		}
	case *protocol.Return:
		if j := in.loop.open.byID[m.Job]; j != nil {
			in.loop.perform(now, j.coordinator.Returned(now, from, m))
			in.loop.tickJob(now, j)
		}
	case *protocol.Release: // only a coordinator may cancel tasks
		if j := in.loop.jobs[m.Job]; j != nil && slices.Contains(j.coordinator.Stewards(), from) {
			in.loop.perform(now, in.loop.worker.Released(m))
			if !m.Superseded { // the coordinator repeats such a request for as long as the claim lasts
				in.loop.heartbeater.owe(from)
			}
		}
	}
}

func (in *dispatcher) onOffer(now time.Time, from peer.ID, o *protocol.Offer, missing int64, full string) {
	self := scheduler.Node{ID: in.id, Has: in.Cluster.Capabilities()}
	refusal := self.Can(o.Needs)
	if j := in.loop.jobs[o.Job]; j != nil && j.ended { // the sender was suspended, or knows that the job is open again
		in.loop.send(from, &protocol.Done{Job: o.Job, Facts: j.plan.Ledger.Stated(j.plan.Ended().Kind)})
		refusal = "the job has ended there"
	}
	in.loop.perform(now, in.loop.worker.SetRoom(full))
	if o.Seat != nil && !in.acceptSeatOffer(o) {
		return
	}
	in.shareByOwner(&o.Turn)
	in.loop.perform(now, in.loop.worker.Offered(now, from, o, missing, refusal))
}

// acceptTasks sanitizes the tasks that a peer gives to this node, and reports whether the worker
// may take them. It drops tasks that the job does not have or that only another node may run. Of
// the peer's turn it keeps only the estimates, the voters, the attempts and a larger memory reservation; the rest
// comes from the manifest.
func (in *dispatcher) acceptTasks(id protocol.CID, tasks *[]protocol.Awarded, turn *protocol.Turn) (needs func(protocol.Key) protocol.Needs, ok bool) {
	j := in.loop.open.byID[id]
	if len(*tasks) > 0 && (j == nil || j.plan.Ledger.Fact(protocol.Stopped) != nil || in.isOrphan(j.plan.Manifest)) {
		return nil, false
	}
	*tasks = slices.DeleteFunc(*tasks, func(t protocol.Awarded) bool {
		return !in.verify.HasTask(j.plan.Manifest, t.Task) || !scheduler.MayBegin(id, j.plan.Manifest, t.Task, in.id, in.Cluster.Boot())
	})
	given := *turn
	*turn = (protocol.Turn{})
	if len(*tasks) > 0 {
		*turn = scheduler.TurnOf(j.plan.Manifest, (*tasks)[0].Task.Stage, given.Estimate)
		turn.Memory = max(turn.Memory, given.Memory)
		turn.Voters = given.Voters
		turn.Transfer = given.Transfer
		turn.Failed = given.Failed
		turn.MayMove = given.MayMove
		turn.Alone = given.Alone || j.plan.HasSuspect(*tasks)
		in.shareByOwner(turn)
	}
	return func(k protocol.Key) protocol.Needs { return scheduler.NeedsOf(j.plan.Manifest, k.Stage) }, true
}

func (in *dispatcher) onDone(now time.Time, from peer.ID, d *protocol.Done, b ledger.Batch) {
	j := in.loop.jobs[d.Job]
	if j == nil {
		return
	}
	b, isWhole := in.loop.withoutPremature(now, j, from, b)
	in.loop.add(now, j, b)
	in.loop.correct(j, from, b)
	in.loop.heardOf(now, j, from)
	if d.Number > 0 && isWhole && len(j.unwritten) == 0 { // an acknowledgment promises that the records are on disk
		root := in.loop.confirm(now, j)
		mayWait := !j.ended && !root.Defined() // while the job runs, the loop ticks often enough to batch acknowledgments
		if ack := in.acks.add(replyKey{peer: from, job: d.Job}, d.Number, mayWait); ack != nil {
			ack.Root = root
			in.loop.acknowledge(from, ack)
		}
	}
}

// onAnnounce compares ledgers. It sends the announcer the records that it lacks, and requests those
// that this node lacks. Receipts are rate-limited, because one small message could make this node
// encode thousands.
func (in *dispatcher) onAnnounce(now time.Time, from peer.ID, a *protocol.Announce) {
	j := in.loop.jobs[a.Job]
	if j == nil {
		return
	}
	j.used = now
	in.loop.heardOf(now, j, from)
	to := replyKey{peer: from, job: a.Job}
	allowed := in.replies.allow(now, to)
	a.Want = a.Want && allowed
	for _, d := range j.plan.Ledger.LackedBy(a) {
		if len(d.Receipts) > 0 {
			in.replies.record(now, to)
		}
		in.loop.send(from, d)
	}
	switch {
	case !a.Reply:
	case allowed && j.coordinator.Ending().Diverged():
		in.replies.record(now, to)
		in.loop.perform(now, j.coordinator.Ending().Announce(from, true, false))
	case j.plan.Ledger.Lacks(a):
		in.loop.send(from, j.plan.Ledger.Announce(true, false))
	}
}
