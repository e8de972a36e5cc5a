package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/executor"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// The worker starts a task with ranks only when the seats of all ranks are held. The executor then runs the
// first rank like any script, and has the other nodes call RunSeat.

var errNoSeat = errors.New("this node does not hold that seat, or has given it up")

// Attempt returns the attempt of a task whose first rank runs on this node.
func (e *Engine) Attempt(ctx context.Context, job protocol.CID, k protocol.Key) (protocol.Attempt, error) {
	var a protocol.Attempt
	var found bool
	if err := e.do(ctx, func(time.Time) { a, found = e.loop.worker.Attempt(e.id, job, k) }); err != nil {
		return protocol.Attempt{}, err
	}
	if !found {
		return a, fmt.Errorf("the first rank of task %s of job %s: %w", k, job, errNoSeat)
	}
	return a, nil
}

// ReturnAttempt cancels the run of a task whose first rank is on this node, as a pause would. When the run
// has ended, the task waits for seats again. That is no failure, and uses no retry.
func (e *Engine) ReturnAttempt(ctx context.Context, job protocol.CID, k protocol.Key) error {
	return e.do(ctx, func(now time.Time) { e.loop.perform(now, e.loop.worker.ReturnAttempt(job, k)) })
}

// RunSeat calls run in the seat that this node holds for the first rank's node, and then frees the seat. It
// fails at once if there is no such seat, or if it has been used.
//
// The context of run is canceled when the node wants the seat back, with task.ErrDropped if the job has
// ended. The Work has no inputs. If run returns a failure with the code protocol.Unavailable, this node
// declines the job for a while.
func (e *Engine) RunSeat(
	ctx context.Context, first peer.ID, job protocol.CID, k protocol.Key, attempt uint64, run func(context.Context, task.Work) *protocol.Failure,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l, of := e.loop, jobTask{job, k}
	var w task.Work
	err := e.do(e.Group.Context(), func(now time.Time) {
		j := l.open.byID[job]
		if j == nil {
			return
		}
		if start, held := l.worker.UseSeat(now, first, job, k, attempt); held {
			w = task.Work{Job: job, Manifest: j.plan.Manifest, Task: k, Grant: l.spans.grantOf(j, start), Scratch: l.spans.scratchOf(j)}
			l.seated[of] = cancel
		}
	})
	if err != nil {
		return err
	}
	if w.Manifest == nil {
		return fmt.Errorf("a rank of task %s of job %s: %w", k, job, errNoSeat)
	}
	began := time.Now()
	observer := l.spans.preparing.Begin(job)
	w.Observer = observer
	ctx = executor.SpareSubmitter(ctx, &w)
	failure := run(ctx, w)
	observer.End()
	l.Do(e.Group.Context(), func(now time.Time) {
		delete(l.seated, of)
		if failure != nil {
			l.worker.Failed(now, job, failure)
		}
		l.perform(now, l.worker.Ended(now, job, k, now.Sub(began)))
	})
	return nil
}

// SetSeatIdle records that the rank in a seat of RunSeat has finished, or has started again; see
// scheduler.Worker.SetSeatIdle. It ignores a first rank.
func (e *Engine) SetSeatIdle(job protocol.CID, k protocol.Key, idle bool) {
	e.loop.Do(e.Group.Context(), func(time.Time) { e.loop.worker.SetSeatIdle(job, k, idle) })
}

// stopSeat cancels the rank that RunSeat runs for a task, if there is one.
func (l *loop) stopSeat(e scheduler.Stop) {
	switch cancel := l.seated[jobTask{e.Job, e.Task}]; {
	case cancel == nil:
	case l.worker.Dropped(e.Job, e.Task):
		cancel(task.ErrDropped)
	default:
		cancel(nil)
	}
}

// onSeat handles a message about a seat. Of a request, it trusts only a larger memory reservation; the rest
// comes from the manifest.
func (in *dispatcher) onSeat(now time.Time, from peer.ID, m *protocol.Seat) {
	l := in.loop
	if m.Step != protocol.SeatAsk {
		l.perform(now, l.worker.SeatChanged(now, from, m))
		return
	}
	if !in.maySeat(from, m) {
		l.perform(now, []scheduler.Effect{scheduler.RefuseSeat(from, m)})
		return
	}
	manifest := l.open.byID[m.Job].plan.Manifest
	turn := scheduler.TurnOf(manifest, m.Task.Stage, 0)
	turn.Memory = max(turn.Memory, m.Memory)
	in.shareByOwner(&turn)
	l.perform(now, l.worker.SeatAsked(now, from, m, turn, scheduler.NeedsOf(manifest, m.Task.Stage)))
}

// acceptSeatOffer reports whether an offer is for a task with ranks of an open job. It replaces the turn and
// the needs with the manifest's, except for a larger memory reservation.
func (in *dispatcher) acceptSeatOffer(o *protocol.Offer) bool {
	k := o.Seat.Task
	manifest := in.rankedManifest(o.Job, k)
	if manifest == nil {
		return false
	}
	turn := scheduler.TurnOf(manifest, k.Stage, 0)
	turn.Memory = max(turn.Memory, o.Turn.Memory)
	o.Stage = k.Stage
	o.Turn = turn
	o.Needs = scheduler.NeedsOf(manifest, k.Stage)
	return true
}

// rankedManifest returns a job's verified manifest, or nil unless task k has ranks and may still start.
func (in *dispatcher) rankedManifest(id protocol.CID, k protocol.Key) *protocol.Manifest {
	j := in.loop.open.byID[id]
	if j == nil || j.plan.Ledger.Fact(protocol.Stopped) != nil || in.isOrphan(j.plan.Manifest) {
		return nil
	}
	manifest := j.plan.Manifest
	if !in.verify.HasTask(manifest, k) || in.life(manifest) != scheduler.Running {
		return nil
	}
	if scheduler.NeedsOf(manifest, k.Stage).Ranks == 0 {
		return nil
	}
	return manifest
}

// lacksRanks reports whether a member is known not to run ranks. It must not be sent a Seat, because an
// earlier release closes the stream on which it gets an unknown message.
func (v *memberView) lacksRanks(id peer.ID) bool {
	lacks := func(n scheduler.Node) bool { return n.ID == id && !slices.Contains(n.Has.Labels, protocol.LabelRanks) }
	return slices.ContainsFunc(v.nodes, lacks)
}

// maySeat reports whether a peer may ask for a seat, and this node may run the rank.
func (in *dispatcher) maySeat(from peer.ID, m *protocol.Seat) bool {
	manifest := in.rankedManifest(m.Job, m.Task)
	if manifest == nil || !in.Cluster.HasRole(from, protocol.RoleWork) {
		return false
	}
	needs := scheduler.NeedsOf(manifest, m.Task.Stage)
	self := scheduler.Node{ID: in.id, Has: in.Cluster.Capabilities(), NoWork: !in.Cluster.HasRole(in.id, protocol.RoleWork)}
	return needs.Ranks > 1 && self.Can(needs) == ""
}
