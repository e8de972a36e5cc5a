// Package clocksync compares a node's clock with those of other members, and keeps the cluster's correction current.
// A scheduler.Clock decides on that correction.
package clocksync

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
	// maxSample bounds the members that are asked for the time. A sample of this size shows what
	// most of a mesh believes.
	maxSample = 64
	// resampleEvery is how often a node compares clocks when nothing has changed.
	resampleEvery = time.Hour
	// clockJump is the change of the wall clock, beyond the time that has passed, that counts as a jump.
	clockJump = 5 * time.Second
)

// Sync feeds a scheduler.Clock, which belongs to an event loop. Observe and ObserveHeartbeat must be called within that
// loop, and the other methods outside it. Every exported field is required.
type Sync struct {
	Clock   *scheduler.Clock
	Loop    *eventqueue.Queue
	Cluster *cluster.Cluster
	Group   *lifetime.Group
	Logger  *slog.Logger

	asking sync.Map // peer.ID -> true while a request for its time is in flight
}

// Observe records a peer's time and updates this node's correction.
func (s *Sync) Observe(now time.Time, from peer.ID, theirs time.Time) {
	if from == s.Cluster.ID() {
		return
	}
	s.Clock.SetOwn(s.Cluster.Clock.Error())
	for _, e := range s.Clock.Heard(now, from, theirs) {
		if note, ok := e.(scheduler.Noted); ok {
			s.Logger.Warn(note.What, "peer", note.Peer, "why", note.Why)
		}
	}
	s.Cluster.Clock.SetOffset(s.Clock.Offset())
}

// ObserveHeartbeat is like Observe, for a time that may have waited in a queue for long. It
// asks the peer again if the time is surprising.
func (s *Sync) ObserveHeartbeat(now time.Time, from peer.ID, theirs time.Time) {
	s.Clock.SetOwn(s.Cluster.Clock.Error())
	if from == s.Cluster.ID() || s.Clock.Plausible(now, from, theirs) {
		s.Observe(now, from, theirs)
		return
	}
	if _, asking := s.asking.LoadOrStore(from, true); !asking {
		s.Group.Run(func(ctx context.Context) {
			defer s.asking.Delete(from)
			s.askTime(ctx, []peer.ID{from})
		})
	}
}

// askTime asks members for the time. The timeout of the request bounds the error of each reading.
func (s *Sync) askTime(ctx context.Context, ids []peer.ID) {
	s.Cluster.ProbeEach(ctx, ids, rpc.CallWait, func(id peer.ID, a *protocol.HeldAnswer) {
		arrived := time.Now() // the loop may get to it much later
		s.Loop.Do(ctx, func(time.Time) { s.Observe(arrived, id, a.Clock) })
	})
}

// Sample asks members for the time, and returns how the known clocks differ from this one.
func (s *Sync) Sample(ctx context.Context, ids []peer.ID) (readings []time.Duration) {
	ids = ids[:min(len(ids), maxSample)]
	s.Loop.Post(ctx, func(time.Time) { s.Clock.SetPeers(len(ids)) })
	s.askTime(ctx, ids)
	s.Loop.Do(context.WithoutCancel(ctx), func(now time.Time) { readings = s.Clock.Readings(now) })
	return readings
}

// Comparison records when a node last compared clocks. Asking every member at every sweep would be
// most of an idle node's traffic.
type Comparison struct {
	at    time.Time // with a monotonic reading
	local time.Time // the wall clock
	peers []peer.ID // sorted
}

// Refresh compares clocks, unless the last comparison found this node's clock right and still holds.
func (s *Sync) Refresh(ctx context.Context, last *Comparison) {
	neighbors := s.Cluster.Neighbors()
	now := Comparison{time.Now(), s.Cluster.Clock.Local().Round(0), slices.Sorted(slices.Values(neighbors))}
	passed := now.at.Sub(last.at)
	jumped := (now.local.Sub(last.local) - passed).Abs() > clockJump
	holds := passed < resampleEvery && !jumped && slices.Equal(now.peers, last.peers)
	if holds && s.Cluster.Clock.Offset() == 0 {
		return
	}
	if answers := len(s.Sample(ctx, neighbors)); 2*answers >= min(len(neighbors), maxSample) {
		*last = now
	}
}
