package rpc

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// EmptyBlock is the CID of the empty block. Asking whether a node holds it costs nothing, so it
// serves as a heartbeat.
var EmptyBlock = protocol.NewCID(protocol.CodecRaw, nil)

const (
	// tickInterval is the time resolution of a Machine.
	tickInterval = 25 * time.Millisecond
	// firstHeartbeat is the delay before a node that works on a slow request is first pinged, and
	// heartbeatInterval the time between pings. They distinguish a hung node from one that is
	// copying a large file.
	firstHeartbeat    = 100 * time.Millisecond
	heartbeatInterval = time.Second
	// eventBuffer lets the goroutine that answers many queued requests continue without waiting for
	// each machine.
	eventBuffer = 8
)

// Machine is a state machine that sends requests to other nodes until it ends.
type Machine interface {
	Tick(now time.Time) []scheduler.Effect
	SetNodes(now time.Time, alive []peer.ID) []scheduler.Effect
	Answered(now time.Time, r scheduler.Reply) []scheduler.Effect
	Ended() bool
}

// HeartbeatReceiver is a Machine that waits for slow requests. Alive is called for each heartbeat.
type HeartbeatReceiver interface {
	Machine
	Alive(now time.Time, id peer.ID)
}

// RequestFunc sends one of a machine's requests to a node. It returns the node's reply even if the node
// refuses.
type RequestFunc func(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error)

// ReplyOf extracts the responding node's status from an answer, which may be nil.
func ReplyOf[A protocol.Answer](a *A) scheduler.Reply {
	if a == nil {
		return scheduler.Reply{}
	}
	by := protocol.By(a)
	return scheduler.Reply{Boot: by.Boot, Draining: by.Draining, Full: by.Full}
}

// Drive runs m until it ends, and then cancels its outstanding requests. It fails if ctx is done
// first.
func (w *Wire) Drive(ctx context.Context, m Machine, put RequestFunc) error {
	return w.DriveQueued(ctx, m, nil, put)
}

// QueueFunc queues one of a machine's requests without blocking, or returns false. Another goroutine
// later calls done, at most once, with what a RequestFunc would return.
type QueueFunc func(ctx context.Context, a scheduler.Ask, done func(scheduler.Reply, error)) bool

// DriveQueued is like Drive, but offers each request to queue first, unless that is nil. A queued
// request needs no goroutine of its own, and gets no heartbeats.
func (w *Wire) DriveQueued(ctx context.Context, m Machine, queue QueueFunc, put RequestFunc) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events := make(chan func(now time.Time) []scheduler.Effect, eventBuffer)
	post := func(f func(now time.Time) []scheduler.Effect) {
		select {
		case events <- f:
		case <-ctx.Done():
		}
	}
	perform := func(effects []scheduler.Effect) {
		for _, e := range effects {
			a, ok := e.(scheduler.Ask)
			if !ok || queue != nil && queue(ctx, a, func(r scheduler.Reply, err error) { post(w.answered(m, a, r, err)) }) {
				continue
			}
			wg.Go(func() { w.runRequest(ctx, m, a, put, post) })
		}
	}
	tick := time.NewTicker(tickInterval)
	defer tick.Stop()
	changed := w.cfg.Changed()
	perform(m.Tick(time.Now()))
	for !m.Ended() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case f := <-events:
			perform(f(time.Now()))
		case <-changed:
			changed = w.cfg.Changed()
			perform(m.SetNodes(time.Now(), w.cfg.Alive()))
		case <-tick.C:
			perform(m.Tick(time.Now()))
		}
	}
	return nil
}

// runRequest sends one request and posts the result. A HeartbeatReceiver gets heartbeats during every
// kind of request, because looking up thousands of roots can take as long as copying some.
func (w *Wire) runRequest(ctx context.Context, m Machine, a scheduler.Ask, runRequest RequestFunc, post func(func(time.Time) []scheduler.Effect)) {
	if patient, is := m.(HeartbeatReceiver); is {
		stop := lifetime.Start(ctx, func(ctx context.Context) {
			if trip := w.cfg.RoundTrip(a.To); trip > firstHeartbeat {
				post(func(now time.Time) []scheduler.Effect {
					patient.Alive(scheduler.PresumedSign(now, trip), a.To)
					return nil
				})
			}
			w.heartbeats(ctx, a.To, func() {
				post(func(now time.Time) []scheduler.Effect { patient.Alive(now, a.To); return nil })
			})
		})
		defer stop()
	}
	r, err := runRequest(ctx, a)
	post(w.answered(m, a, r, err))
}

// answered returns the event that tells m the outcome of a request.
func (w *Wire) answered(m Machine, a scheduler.Ask, r scheduler.Reply, err error) func(time.Time) []scheduler.Effect {
	r.Ask = a
	var refused RemoteError
	switch {
	case errors.As(err, &refused):
		r.Refused = err.Error()
	case err != nil:
		r.Gone = err.Error()
	}
	return func(now time.Time) []scheduler.Effect {
		out := m.Answered(now, r)
		if _, waits := m.(HeartbeatReceiver); !waits || r.Gone == "" || m.Ended() {
			return out
		}
		// The node may have gone offline before Drive began to watch for changes.
		return append(out, m.SetNodes(now, w.cfg.Alive())...)
	}
}

// heartbeats calls alive for each sign of life from a node, until ctx is done. A ping would queue
// behind blocks, so any bytes from the node count while the link may be congested. Otherwise it must
// answer a ping, because a node whose RPCs are stuck still answers the failure detector, and still
// fetches blocks. This node always counts as alive.
func (w *Wire) heartbeats(ctx context.Context, to peer.ID, alive func()) {
	since := time.Now()
	heard := func() bool { return to == w.cfg.Host.ID() || w.cfg.Congested() && w.cfg.HeardFrom(to).After(since) }
	ping := func() bool {
		_, err := Ask(ctx, w, to, protocol.HeldCall, &protocol.Held{Roots: []protocol.CID{EmptyBlock}}, CallWait)
		return err == nil
	}
	for wait := firstHeartbeat; lifetime.Sleep(ctx, wait); wait = heartbeatInterval {
		if heard() || ping() || heard() {
			since = time.Now()
			alive()
		}
	}
}

// Hedged adapts a hedged request, which asks one node after another, to Machine.
type Hedged struct{ Hedge *scheduler.Hedge }

func (t Hedged) Tick(now time.Time) []scheduler.Effect {
	var out []scheduler.Effect
	for _, id := range t.Hedge.Tick(now) {
		out = append(out, scheduler.Ask{To: id, Question: scheduler.AskHold})
	}
	return out
}

func (t Hedged) SetNodes(now time.Time, _ []peer.ID) []scheduler.Effect { return t.Tick(now) }

func (t Hedged) Alive(now time.Time, id peer.ID) { t.Hedge.Alive(now, id) }

func (t Hedged) Answered(now time.Time, r scheduler.Reply) []scheduler.Effect {
	t.Hedge.Answered(r.Ask.To, r.Refused+r.Gone)
	return t.Tick(now)
}

func (t Hedged) Ended() bool { return t.Hedge.Ended() }
