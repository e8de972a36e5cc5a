package engine

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// flushQueue delays the loop's promises until no power failure can lose the records that they rest on. The loop owns
// it, and never waits for the disk. All steps that are queued during one flush share the next.
type flushQueue struct {
	loop       *loop
	waiting    []func(now time.Time)
	isFlushing bool
}

// after runs a step in the loop once the records that have been written so far are flushed. If the flush fails, the
// step never runs, and its promise is not made.
func (q *flushQueue) after(step func(now time.Time)) {
	q.waiting = append(q.waiting, step)
	q.start()
}

func (q *flushQueue) start() {
	if q.isFlushing || len(q.waiting) == 0 {
		return
	}
	steps := q.waiting
	q.waiting = nil
	q.isFlushing = true

	q.loop.background(func(context.Context) func(time.Time) {
		err := q.loop.flush()
		return func(now time.Time) {
			q.isFlushing = false
			if err != nil {
				q.loop.Logger.Warn("failed to flush the records of jobs", "error", err)
				steps = nil
			}
			for _, step := range steps {
				step(now)
			}
			q.start()
		}
	})
}

// acknowledge sends an Ack once its records are flushed. The peer resends them until then.
func (l *loop) acknowledge(to peer.ID, ack *protocol.Ack) {
	l.flushes.after(func(time.Time) { l.send(to, ack) })
}

// confirmOwn counts this node's copy of the receipts that it has just signed; see scheduler.Steward.Confirmed.
func (l *loop) confirmOwn(now time.Time, j *job) {
	root := l.confirm(now, j)
	if !root.Defined() {
		return
	}
	l.flushes.after(func(now time.Time) {
		if l.open.byID[j.plan.Job] == j {
			l.perform(now, j.coordinator.Confirmed(now, l.id, root))
		}
	})
}

// flushFinal begins to flush a Final fact that has just been written. Until that is done, a query for the job
// flushes before it shows the success.
func (l *loop) flushFinal(j *job) {
	j.unflushedFinals++
	l.flushes.after(func(time.Time) { j.unflushedFinals-- })
}
