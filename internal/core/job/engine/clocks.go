package engine

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// maxClockSample bounds the members that are asked for the time. A sample of this size shows what
	// most of a mesh believes.
	maxClockSample = 64
	// resampleEvery is how often a node compares clocks when nothing has changed.
	resampleEvery = time.Hour
	// clockJump is the change of the wall clock, beyond the time that has passed, that counts as a jump.
	clockJump = 5 * time.Second
)

// observeClock records a peer's time and updates this node's correction.
func (l *loop) observeClock(now time.Time, from peer.ID, theirs time.Time) {
	if from == l.id {
		return
	}
	l.clock.SetOwn(l.Cluster.Clock.Error())
	for _, e := range l.clock.Heard(now, from, theirs) {
		if note, ok := e.(scheduler.Noted); ok {
			l.Logger.Warn(note.What, "peer", note.Peer, "why", note.Why)
		}
	}
	l.Cluster.Clock.SetOffset(l.clock.Offset())
}

// observeHeartbeatClock is like observeClock, for a time that may have waited in a queue for long. It
// asks the peer again if the time is surprising.
func (l *loop) observeHeartbeatClock(now time.Time, from peer.ID, theirs time.Time) {
	l.clock.SetOwn(l.Cluster.Clock.Error())
	if from == l.id || l.clock.Plausible(now, from, theirs) {
		l.observeClock(now, from, theirs)
		return
	}
	if _, asking := l.askingTime.LoadOrStore(from, true); !asking {
		l.Group.Run(func(ctx context.Context) {
			defer l.askingTime.Delete(from)
			l.askTime(ctx, []peer.ID{from})
		})
	}
}

// askTime asks members for the time. The timeout of the request bounds the error of each reading.
func (l *loop) askTime(ctx context.Context, ids []peer.ID) {
	l.Cluster.ProbeEach(ctx, ids, rpc.CallWait, func(id peer.ID, a *protocol.HeldAnswer) {
		arrived := time.Now() // the loop may get to it much later
		l.Do(ctx, func(time.Time) { l.observeClock(arrived, id, a.Clock) })
	})
}

// SampleClocks asks members for the time, and returns how the known clocks differ from this one.
func (e *Engine) SampleClocks(ctx context.Context, ids []peer.ID) (readings []time.Duration) {
	ids = ids[:min(len(ids), maxClockSample)]
	e.loop.Post(ctx, func(time.Time) { e.loop.clock.SetPeers(len(ids)) })
	e.loop.askTime(ctx, ids)
	e.loop.Do(context.WithoutCancel(ctx), func(now time.Time) { readings = e.loop.clock.Readings(now) })
	return readings
}

// clockSample records when a node last compared clocks. Asking every member at every sweep would be
// most of an idle node's traffic.
type clockSample struct {
	at    time.Time // with a monotonic reading
	local time.Time // the wall clock
	peers []peer.ID // sorted
}

// refreshClocks compares clocks, unless the last comparison found this node's clock right and still holds.
func (s *sweeper) refreshClocks(ctx context.Context, last *clockSample) {
	neighbors := s.Cluster.Neighbors()
	now := clockSample{time.Now(), s.Cluster.Clock.Local().Round(0), slices.Sorted(slices.Values(neighbors))}
	passed := now.at.Sub(last.at)
	jumped := (now.local.Sub(last.local) - passed).Abs() > clockJump
	holds := passed < resampleEvery && !jumped && slices.Equal(now.peers, last.peers)
	if holds && s.Cluster.Clock.Offset() == 0 {
		return
	}
	if answers := len(s.sampleClocks(ctx, neighbors)); 2*answers >= min(len(neighbors), maxClockSample) {
		*last = now
	}
}
