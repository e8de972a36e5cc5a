package replica

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/fanout"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// A write in progress owns leases on the pieces that it has placed. Its ID has the form of a raw CID, whose
// first part identifies the writer. A holder that missed the end of the write can thus ask about it.

// WriteLease is how long nodes keep the pieces of a write whose writer they cannot reach. A running write
// renews it three times as often.
const WriteLease = time.Hour

// writeNonce is the length of the random part of a write's ID.
const writeNonce = 16

// writingCall asks a node whether one of its writes is still running.
var writingCall = protocol.Call[renewal, writingAnswer]{Number: 51, Name: "writing"}

type writingAnswer struct {
	protocol.Answerer
	Running bool `cbor:"2,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (writingAnswer) Bounded() bool { return true }

func writePrefix(writer peer.ID) string {
	c := protocol.NewCID(protocol.CodecRaw, []byte(writer))
	return string(c[:len(c)-writeNonce])
}

// BeginWrite returns the ID of a new write, and renews its leases until the caller calls end.
func (s *Service) BeginWrite() (id protocol.CID, end func()) {
	id, ended := protocol.CID(writePrefix(s.cluster.ID())+rand.Text()[:writeNonce]), make(chan struct{})
	s.writes.Store(id, true)
	s.group.Run(func(ctx context.Context) {
		for tick := time.Tick(WriteLease / 3); ; {
			select {
			case <-tick:
				s.Renew(ctx, id, s.cluster.Clock.Now().Add(WriteLease))
			case <-ended:
				return
			case <-ctx.Done():
				return
			}
		}
	})
	return id, func() {
		s.writes.Delete(id)
		close(ended)
	}
}

func (s *Server) writing(_ context.Context, _ peer.ID, q *renewal) (*writingAnswer, error) {
	_, running := s.service.writes.Load(q.Owner)
	return &writingAnswer{Running: running}, nil
}

// EndAbandonedWrites ends this node's leases for the writes that their writers no longer know.
func (s *Service) EndAbandonedWrites(ctx context.Context) error {
	owners := map[protocol.CID]bool{}
	err := s.Segments.Each(func(item scheduler.Item) {
		if !item.Primary && !ForJob(item) {
			owners[item.Owner] = true
		}
	})
	if err != nil || len(owners) == 0 {
		return err
	}
	return fanout.Do(ctx, parallelPlacements, s.cluster.Alive(), func(ctx context.Context, writer peer.ID) error {
		for id := range owners {
			if !strings.HasPrefix(string(id), writePrefix(writer)) {
				continue
			}
			if a, err := rpc.Ask(ctx, s.cluster.Wire, writer, writingCall, &renewal{Owner: id}, rpc.CallWait); err != nil || a.Running {
				continue
			}
			if err := s.Segments.Renew(id, time.Time{}); err != nil {
				return err
			}
		}
		return nil
	})
}
