package engine

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// This file has the engine's part in the holds after a clean stop; see package heirs.

// maxHeirsNamed bounds the nodes that the reason for a wait names.
const maxHeirsNamed = 4

// NameHeirs is heirs.Service.Name.
func (e *Engine) NameHeirs(ctx context.Context) error { return e.heirs.Name(ctx) }

// OpenJobs implements heirs.Jobs.
func (e *Engine) OpenJobs(ctx context.Context) (jobs []protocol.CID, err error) {
	err = e.do(ctx, func(time.Time) {
		jobs = e.loop.parking.AppendParked(jobs)
		for id, j := range e.loop.open.byID {
			if e.Cluster.IsLocal(j.home) {
				jobs = append(jobs, id)
			}
		}
	})
	return jobs, err
}

// HoldsChanged implements heirs.Jobs.
func (e *Engine) HoldsChanged(ctx context.Context) {
	e.loop.Do(ctx, func(now time.Time) {
		for j := range e.loop.open.all() {
			e.loop.followHold(now, j)
		}
	})
}

// Holds implements reconcile.Jobs.
func (d *deps) Holds(job protocol.CID) bool { return d.heirs.Of(job) != nil }

// followHold tells a job's coordinator whether this node holds the job.
func (l *loop) followHold(now time.Time, j *job) {
	isHeld := l.Holds(j.plan.Job)
	if j.ended || isHeld == j.coordinator.AwaitsHeirs() {
		return
	}
	j.coordinator.SetAwaitsHeirs(now, isHeld)
	l.open.version++
	l.announce(j)
	l.tickJob(now, j)
}

// heardOf follows a peer's records of a job, or its digest. A node that holds a job sends neither.
func (l *loop) heardOf(now time.Time, j *job, from peer.ID) {
	if l.heirs.Heard(j.plan.Job, from) {
		l.followHold(now, j)
	}
}

// describeHold says why a job waits, if this node holds it.
func (d *deps) describeHold(st *protocol.JobState) {
	heirs := d.heirs.Of(st.Job)
	if heirs == nil || st.State.Ended() {
		return
	}
	var names []string
	for _, id := range heirs {
		names = append(names, id.String())
	}
	st.Cause = protocol.CauseAway
	st.Waiting = fmt.Sprintf("node %s left the job to other nodes when it stopped (%s), and they may have finished it; "+
		"it continues when the last of them to stop is back; to run it here, use meshnode job takeover %s, "+
		"or remove nodes that will never return with meshnode member remove",
		d.id, quantity.JoinUpTo(names, ", ", maxHeirsNamed), st.Job)
}
