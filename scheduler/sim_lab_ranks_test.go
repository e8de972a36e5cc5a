package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

const (
	// streamPoll is how often each end of a rank's stream checks it.
	streamPoll = 200 * time.Millisecond
	// outageEcho is how long after an outage a script's failure restarts the ranks, as in package ranks.
	outageEcho = 15 * time.Second
)

// labAttempt models package ranks in a lab. The checkers see an attempt as one run on the first rank's node, which
// is stopped as soon as any of its ranks is.
type labAttempt struct {
	run     *labRun
	ranks   []*labRank // from rank 1 on
	outage  time.Time  // when the first rank's node last missed another
	exited  time.Time  // when the scripts ended by themselves
	dropped time.Time  // when the first rank's node learned that another had dropped its rank
	closed  bool       // the first rank's node has closed all streams
}

// labRank is a rank other than the first. Its stream to the first survives an outage shorter than protocol.Grace.
type labRank struct {
	node    *simNode
	boot    uint64
	heard   time.Time // when its stream last worked
	seated  bool      // it has its seat, and its node has not closed the stream
	dropped bool      // its node has stopped it, and waits for the stream's end
}

func (n *simNode) isInBoot(boot uint64) bool { return n.up && n.starts == boot }

func (r *labRank) isSeated() bool { return r.seated && r.node.isInBoot(r.boot) }

func (n *simNode) deliverSeat(from peer.ID, m *protocol.Seat) {
	if m.Step != protocol.SeatAsk {
		n.perform(n.worker.SeatChanged(n.now(), from, m))
		return
	}
	n.know()
	if !n.begins() {
		n.perform([]Effect{RefuseSeat(from, m)})
		return
	}
	n.perform(n.worker.SeatAsked(n.now(), from, m, TurnOf(n.s.m, m.Task.Stage, 0), n.needs(m.Task)))
}

// beginRanks starts the other ranks of a run in their seats.
func beginRanks(run *labRun) *labAttempt {
	first, s := run.node, run.node.s
	seats, _ := first.worker.Attempt(first.id, s.job, run.task)
	if s.verbose {
		fmt.Printf("%s %02d starts task %s on %v\n", s.now.Sub(s.start), first.index, run.task, s.indexes(seats.Nodes))
	}

	a := &labAttempt{run: run}
	for _, id := range seats.Nodes[1:] {
		n := s.nodes[id]
		r := &labRank{node: n, boot: n.starts}
		a.ranks = append(a.ranks, r)
		if s.talks(first.id, id) {
			_, r.seated = n.worker.UseSeat(n.now(), first.id, s.job, run.task, seats.ID)
		}
		if r.seated {
			r.heard = s.now
			n.later(streamPoll, func() { a.follow(r) })
		}
	}
	first.later(streamPoll, a.lead)
	return a
}

// probe reports whether the nodes of a rank's stream reach each other, and whether they can tell that it has ended.
func (a *labAttempt) probe(r *labRank) (talks, ended bool) {
	first, s := a.run.node, r.node.s
	if s.now.Sub(r.heard) >= protocol.Grace {
		return false, true
	}
	if !s.talks(first.id, r.node.id) || !s.talks(r.node.id, first.id) {
		return false, false
	}
	r.heard = s.now
	return true, a.closed || !first.isInBoot(a.run.boot) || !r.isSeated()
}

// follow frees a rank's seat once its stream has ended and its processes are gone.
func (a *labAttempt) follow(r *labRank) {
	n, s := r.node, r.node.s
	if _, ended := a.probe(r); !ended {
		n.later(streamPoll, func() { a.follow(r) })
		return
	}
	r.seated = false
	exit := time.Millisecond
	if a.exited.IsZero() {
		exit += s.upTo(s.taskTime / 5)
	}
	n.later(exit, func() { n.perform(n.worker.Ended(n.now(), s.job, a.run.task, s.now.Sub(a.run.began))) })
}

// lead ends the attempt when a rank is lost, or when all have exited and reported.
func (a *labAttempt) lead() {
	if a.closed {
		return
	}
	first, s := a.run.node, a.run.node.s
	reachesAll := true
	for _, r := range a.ranks {
		if s.now.Sub(r.heard) > s.lab.detection {
			a.outage = s.now
		}
		talks, ended := a.probe(r)
		switch {
		case ended:
			a.restart()
			return
		case !talks:
			reachesAll = false
		case r.dropped && a.dropped.IsZero():
			a.dropped = s.now
		}
	}

	switch isDropped := !a.dropped.IsZero(); {
	case isDropped && s.now.Sub(a.dropped) >= protocol.Grace: // the job has not ended here after all
		a.restart()
	case isDropped || a.exited.IsZero() || !reachesAll:
		first.later(streamPoll, a.lead)
	case a.run.outcome == exits && a.outage.After(a.exited.Add(-outageEcho)):
		a.restart()
	default:
		a.closed = true
		a.run.finish()
	}
}

// restart gives the task back. The attempt has ended by itself, so the Stop that follows destroys nothing.
func (a *labAttempt) restart() {
	first, s := a.run.node, a.run.node.s
	if s.verbose {
		fmt.Printf("%s %02d gives task %s back\n", s.now.Sub(s.start), first.index, a.run.task)
	}
	a.run.markStopped()
	first.perform(first.worker.ReturnAttempt(s.job, a.run.task))
}

// stopRank stops a node's rank of a task, unless that is the first.
func (l *simLab) stopRank(n *simNode, k protocol.Key) {
	for _, run := range l.runs {
		if run.task != k || run.attempt == nil {
			continue
		}
		for _, r := range run.attempt.ranks {
			if r.node == n && r.isSeated() {
				r.dropped = true
				l.interrupt(run)
			}
		}
	}
}

// checkSeats checks that no seat outlasts the job by more than its processes take to exit.
func (s *sim) checkSeats() error {
	isSeated := func(id peer.ID) bool { return worker.Inspect(s.nodes[id].worker).Seats > 0 }
	if slices.ContainsFunc(s.ids, isSeated) {
		s.elapse(s.taskTime / 5)
	}
	if i := slices.IndexFunc(s.ids, isSeated); i >= 0 {
		return fmt.Errorf("node %d keeps a seat after the job's end", i)
	}
	return s.seen.broken
}

func (s *sim) indexes(ids []peer.ID) (out []int) {
	for _, id := range ids {
		out = append(out, s.nodes[id].index)
	}
	return out
}
