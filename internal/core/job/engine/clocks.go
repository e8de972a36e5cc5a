package engine

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/eventqueue"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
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

// clockSync compares this node's clock with the clocks of other members, and keeps the cluster's correction current.
// A scheduler.Clock decides on that correction. It belongs to the event loop, so observe and observeHeartbeat must be
// called within the loop, and the other methods outside it.
type clockSync struct {
	clock   *scheduler.Clock
	loop    *eventqueue.Queue
	cluster *cluster.Cluster
	group   *lifetime.Group
	logger  *slog.Logger

	asking sync.Map // peer.ID -> true while a request for its time is in flight
}

// observe records a peer's time and updates this node's correction.
func (s *clockSync) observe(now time.Time, from peer.ID, theirs time.Time) {
	if from == s.cluster.ID() {
		return
	}
	s.clock.SetOwn(s.cluster.Clock.Error())
	for _, e := range s.clock.Heard(now, from, theirs) {
		if note, ok := e.(scheduler.Noted); ok {
			s.logger.Warn(note.What, "peer", note.Peer, "why", note.Why)
		}
	}
	s.cluster.Clock.SetOffset(s.clock.Offset())
}

// observeHeartbeat is like observe, for a time that may have waited in a queue for long. It
// asks the peer again if the time is surprising.
func (s *clockSync) observeHeartbeat(now time.Time, from peer.ID, theirs time.Time) {
	s.clock.SetOwn(s.cluster.Clock.Error())
	if from == s.cluster.ID() || s.clock.Plausible(now, from, theirs) {
		s.observe(now, from, theirs)
		return
	}
	if _, asking := s.asking.LoadOrStore(from, true); !asking {
		s.group.Run(func(ctx context.Context) {
			defer s.asking.Delete(from)
			s.askTime(ctx, []peer.ID{from})
		})
	}
}

// askTime asks members for the time. The timeout of the request bounds the error of each reading.
func (s *clockSync) askTime(ctx context.Context, ids []peer.ID) {
	s.cluster.ProbeEach(ctx, ids, rpc.CallWait, func(id peer.ID, a *protocol.HeldAnswer) {
		arrived := time.Now() // the loop may get to it much later
		s.loop.Do(ctx, func(time.Time) { s.observe(arrived, id, a.Clock) })
	})
}

// sample asks members for the time, and returns how the known clocks differ from this one.
func (s *clockSync) sample(ctx context.Context, ids []peer.ID) (readings []time.Duration) {
	ids = ids[:min(len(ids), maxClockSample)]
	s.loop.Post(ctx, func(time.Time) { s.clock.SetPeers(len(ids)) })
	s.askTime(ctx, ids)
	s.loop.Do(context.WithoutCancel(ctx), func(now time.Time) { readings = s.clock.Readings(now) })
	return readings
}

// clockComparison records when a node last compared clocks. Asking every member at every sweep would be
// most of an idle node's traffic.
type clockComparison struct {
	at    time.Time // with a monotonic reading
	local time.Time // the wall clock
	peers []peer.ID // sorted
}

// refresh compares clocks, unless the last comparison found this node's clock right and still holds.
// It asks only neighbors, because dialing every member would cause a storm of handshakes when a mesh forms.
func (s *clockSync) refresh(ctx context.Context, last *clockComparison) {
	neighbors := s.cluster.Neighbors()
	now := clockComparison{time.Now(), s.cluster.Clock.Local().Round(0), slices.Sorted(slices.Values(neighbors))}
	passed := now.at.Sub(last.at)
	jumped := (now.local.Sub(last.local) - passed).Abs() > clockJump
	holds := passed < resampleEvery && !jumped && slices.Equal(now.peers, last.peers)
	if holds && s.cluster.Clock.Offset() == 0 {
		return
	}
	if answers := len(s.sample(ctx, neighbors)); 2*answers >= min(len(neighbors), maxClockSample) {
		*last = now
	}
}
