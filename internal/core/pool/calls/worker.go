package calls

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

// worker is the session's state for one worker. It is guarded by Session.mu.
type worker struct {
	id      uint64
	place   Node
	created time.Time
	out     *frame.Outbox
	stop    context.CancelFunc // closes its stream
	borrows bool               // see Options.Borrow

	ready       bool // accepts calls
	started     bool // has been ready at least once
	prepared    bool // has answered the session's first call
	paused      bool // is waiting for a slot
	canPreempt  bool // see kindCanPreempt
	urged       bool // see kindUrge
	recalling   bool // was asked to return the calls that have not started
	retired     bool // its node gets no more calls
	suspected   bool // its node has stopped answering; see suspect.go
	evicted     bool // is retired because its node was paused
	assigned    []*call
	bytes       int           // total size of the assigned calls
	sent        uint64        // calls sent, minus those returned
	since       time.Time     // when it started its current call
	avgDuration time.Duration // moving average of a call's duration
	replies     int
}

// accepts reports whether the worker can be given c, either to start now or pipelined.
func (w *worker) accepts(now time.Time, c *call) bool {
	if !w.available() || slices.Contains(c.workers, w) {
		return false
	}
	if len(w.assigned) == 0 {
		return true
	}
	if w.avgDuration == 0 || w.stuck(now) {
		return false
	}
	depth := min(maxPipelined, 1+int(pipelineTime/w.avgDuration))
	return len(w.assigned) < depth && w.bytes+len(c.body) <= pipelineBytes
}

// available reports whether the worker may get calls at all.
func (w *worker) available() bool {
	if w.retired || w.suspected {
		return false
	}
	return w.ready && !w.recalling
}

// stuck reports whether the worker's current call has run for longer than stuckAfter.
func (w *worker) stuck(now time.Time) bool { return now.Sub(w.since) > stuckAfter }

// runWorker starts the worker on its node and handles its stream until it exits.
func (s *Session) runWorker(w *worker) {
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	s.mu.Lock()
	w.stop = stop
	engage := protocol.Engage{Session: s.id, Program: s.o.Program, Now: s.o.Now || w.borrows, Reserve: s.o.Reserve,
		Memory: s.memory, Confinement: s.o.Confinement, Secrets: s.o.Secrets, Urges: true,
		Level: protocol.CurrentLevel, Depth: s.o.Depth, Family: cmp.Or(s.o.Family, s.id)}
	s.mu.Unlock()
	streamCtx, closeStream := s.streamContext(ctx, w)
	defer closeStream()
	stream, err := s.mesh.Dial(streamCtx, w.place.ID)
	if err != nil {
		s.workerExited(w, err)
		return
	}
	w.out.Post(kindEngage, protocol.Encode(engage))
	written := make(chan struct{})
	go func() {
		defer close(written)
		_ = w.out.Run(stream)
		closeStream()
	}()
	err = s.readFrames(w, bufio.NewReaderSize(stream, readSize))
	closeStream()
	w.out.Close()
	_ = stream.Close()
	<-written
	s.workerExited(w, err)
}

// errStream is the exit reason of a worker whose stream broke.
var errStream = errors.New("its node is gone")

// readFrames handles a worker's frames until it exits.
func (s *Session) readFrames(w *worker, in *bufio.Reader) error {
	var parts []byte // of the next reply
	for {
		kind, body, err := ReadFrame(in)
		if err != nil {
			if errors.Is(err, frame.ErrMalformed) {
				return err
			}
			return errStream
		}
		switch kind {
		case kindReady:
			s.mu.Lock()
			if w.started || !w.retired { // otherwise it is being relocated
				w.ready, w.started, w.paused = true, true, false
			}
			s.assignFirstCall(w)
			s.dispatch()
			s.mu.Unlock()
		case kindReplyPart:
			parts = append(parts, body...)
			if int64(len(parts)) > protocol.MaxReply {
				err = fmt.Errorf("%w: a reply is too large", frame.ErrMalformed)
			}
		case KindReply:
			if parts != nil {
				body, parts = append(parts, body...), nil
			}
			err = s.replied(w, body)
		case kindWaits:
			s.noteParent(w)
		case kindReturn:
			err = s.returned(w, body)
		case kindCanPreempt:
			err = s.noteCanPreempt(w, body)
		case KindMessage:
			s.listener.Messaged(w.id, body)
		case kindLog:
			s.listener.Logged(w.place.Name, body)
		case kindDisengage:
			d, err := protocol.DecodeDisengaged(body)
			if err != nil {
				return err
			}
			if d.Refused {
				return &RefusedError{d.Text}
			}
			return &EndedError{Text: d.Text, Log: d.Log, Status: d.Status, Preempted: d.Preempted, Memory: d.Memory}
		default:
			err = frame.ErrMalformed
		}
		if err != nil {
			return err
		}
	}
}

func (s *Session) replied(w *worker, reply []byte) error {
	s.mu.Lock()
	if len(w.assigned) == 0 {
		s.mu.Unlock()
		return fmt.Errorf("%w: unexpected reply", frame.ErrMalformed)
	}
	c, now := w.assigned[0], time.Now()
	w.assigned[0] = nil
	w.assigned = w.assigned[1:]
	w.bytes -= len(c.body)
	if s.preparing(w) {
		w.prepared = true
	} else {
		w.countReply(now.Sub(w.since))
		s.avgDuration = movingAverage(s.avgDuration, now.Sub(w.since))
	}
	w.since = now
	first := !c.done
	c.done = true
	if w.retired && len(w.assigned) == 0 {
		w.stop()
	}
	s.dispatch()
	s.mu.Unlock()
	if !first {
		return nil
	}
	s.listener.Replied(c.id, reply)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(c)
	return nil
}

// countReply records a reply to one of the caller's calls.
func (w *worker) countReply(took time.Duration) {
	w.replies++
	w.avgDuration = movingAverage(w.avgDuration, took)
}

// movingAverage adds a duration to an average, which is 0 only before the first.
func movingAverage(average, took time.Duration) time.Duration {
	return max(1, (3*cmp.Or(average, took)+took)/4)
}

// returned requeues the calls that a worker has not started.
func (s *Session) returned(w *worker, body []byte) error {
	b, err := decodeReturnedCalls(body)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := w.sent - b.begun
	if b.begun > w.sent || n > uint64(len(w.assigned)) {
		return fmt.Errorf("%w: the worker returned calls that it was not sent", frame.ErrMalformed)
	}
	w.out.Post(kindReturnAck)
	w.recalling, w.paused = false, b.paused
	w.ready = !b.paused
	if b.paused && !w.started {
		lifetime.Signal(s.wake) // it may have to be relocated
	}
	w.sent = b.begun
	rest := w.assigned[len(w.assigned)-int(n):]
	w.assigned = w.assigned[:len(w.assigned)-int(n)]
	for _, c := range rest {
		w.bytes -= len(c.body)
		c.workers = slices.DeleteFunc(c.workers, func(x *worker) bool { return x == w })
	}
	s.queue.pushFront(rest)
	s.stopIfUseless(w)
	if w.retired && len(w.assigned) == 0 {
		w.stop()
	}
	s.dispatch()
	return nil
}

// workerExited handles a worker that has exited or failed to start, and reassigns its calls.
func (s *Session) workerExited(w *worker, why error) {
	loss := Loss{Node: w.place.Name, Text: why.Error()}
	cause := exitCrashed
	if errors.Is(why, errStream) {
		cause = exitNodeLost
	}
	var ended *EndedError
	if errors.As(why, &ended) {
		loss.Log, loss.Status = ended.Log, &ended.Status
		restarts := ended.Status == 0 && w.replies > 0
		if restarts || s.declines(why) {
			cause = exitPlanned
		}
	}
	s.mu.Lock()
	if ended != nil && ended.Preempted {
		// A worker is preempted for memory only if the next one can reserve more, so this ends.
		s.memory = max(s.memory, ended.Memory)
		cause = exitPlanned
		w.retired = true
		loss.Preempted = true
	}
	tell := w.started && !s.over
	if w.evicted && ended == nil {
		loss.Text = "its node was paused"
		cause = exitPlanned
	}
	s.mu.Unlock()
	if tell {
		s.listener.Left(w.id, loss)
	}
	for _, c := range s.requeueCalls(w, why, cause) {
		s.listener.GaveUp(c.id, loss)
		s.mu.Lock()
		s.remove(c)
		s.mu.Unlock()
	}
	if s.o.Now && tell { // the session ends with its only worker
		s.mu.Lock()
		s.end(nil)
		s.mu.Unlock()
	}
}

// requeueCalls requeues the calls of a worker that has exited. It returns the calls that have now
// failed permanently.
func (s *Session) requeueCalls(w *worker, why error, cause exitCause) (given []*call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.workers = slices.DeleteFunc(s.workers, func(x *worker) bool { return x == w })
	if s.over {
		return nil
	}
	if !w.started && !w.retired || s.declines(why) {
		s.recordStartFailure(w, why)
	}
	for _, c := range w.assigned {
		c.workers = slices.DeleteFunc(c.workers, func(x *worker) bool { return x == w })
	}
	given = s.blame(w, why, cause)
	for _, c := range given {
		c.done = true
	}
	s.queue.pushFront(w.assigned)
	s.dispatch()
	if s.o.Now && !w.started {
		s.startWorkers(1)
	}
	return given
}

// statusUnavailable is EX_UNAVAILABLE in sysexits.h.
const statusUnavailable = 69

// declines reports whether a pool's worker exited because its node lacks something that the calls
// need. The worker may have started, but its call is not to blame.
func (s *Session) declines(why error) bool {
	var ended *EndedError
	return !s.o.Now && errors.As(why, &ended) && ended.Status == statusUnavailable
}

// cannotRunStatuses lists the exit statuses that mean that a worker cannot run on a node: a dependency is
// missing, the command is not executable, or it was not found.
var cannotRunStatuses = []int{statusUnavailable, 126, 127}

// recordStartFailure records that a worker failed to start on a node.
func (s *Session) recordStartFailure(w *worker, why error) {
	failed := s.failed[w.place.ID]
	if failed == nil {
		failed = &nodeFailures{}
		s.failed[w.place.ID] = failed
	}
	failed.err = why
	failed.retryAt = time.Now().Add(startBackoff)
	var ended *EndedError
	switch {
	case errors.As(why, new(*RefusedError)):
		failed.failures = maxFailures
	case errors.As(why, &ended) && slices.Contains(cannotRunStatuses, ended.Status):
		failed.failures = maxFailures
	case errors.As(why, &ended):
		failed.failures++
	}
}

// monitor tracks the available nodes and the slow calls until the session ends.
func (s *Session) monitor() {
	var reported []Node
	for s.ctx.Err() == nil {
		changed := s.mesh.Changed()
		places, paused, why := findPlaces(s.mesh)
		s.mu.Lock()
		s.places = places
		s.leavePaused(paused)
		s.noteAbsent(changed)
		room := s.capacity()
		s.mu.Unlock()
		if !slices.EqualFunc(reported, places, func(a, b Node) bool { return a.ID == b.ID && a.Slots == b.Slots }) || reported == nil {
			reported = places
			names := make([]string, len(places))
			for i, p := range places {
				names[i] = p.Name
			}
			s.listener.Staffed(room, names)
		}
		s.reportPaused(places, paused)
		s.watch(changed, why)
	}
}

// watch rebalances calls until the nodes change or their load needs refreshing.
func (s *Session) watch(changed <-chan struct{}, why error) {
	tick := time.NewTimer(rebalanceInterval)
	defer tick.Stop()
	for began := time.Now(); ; {
		s.mu.Lock()
		unplacedProcess := s.o.Now && (len(s.workers) == 0 || s.workers[0].paused)
		idle := len(s.calls) == 0 && !unplacedProcess
		s.mu.Unlock()
		var due <-chan time.Time
		if !idle {
			tick.Reset(rebalanceInterval)
			due = tick.C
		}
		select {
		case <-s.ctx.Done():
			return
		case <-changed:
			return
		case <-s.wake:
		case now := <-due:
			s.mu.Lock()
			if !s.over {
				s.rebalance(now)
				s.failIfNoNodes(now, why)
			}
			hasExtended := s.shortage.hasExtended
			s.shortage.hasExtended = false
			s.mu.Unlock()
			if hasExtended || now.Sub(began) > loadRefreshInterval {
				return
			}
		}
	}
}
