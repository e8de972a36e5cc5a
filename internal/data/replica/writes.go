package replica

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/fanout"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Copies are placed before the pin or the job that keeps them exists, and leases protect them meanwhile.
// A holder can tell that such a write was abandoned by asking the writer, however it has ended.
//
// A write of spread content has an ID, which owns leases on its pieces. The ID has the form of a raw CID,
// whose first part identifies the writer. Whole content is asked about by its root, and a job by its ID.

// WriteLease is how long nodes keep the pieces of a write whose writer they cannot reach. A running write
// renews it three times as often.
const WriteLease = time.Hour

// writeNonce is the length of the random part of a write's ID.
const writeNonce = 16

// writingCall asks a node whether some writes are still running.
var writingCall = protocol.Call[writingRequest, writingAnswer]{Number: 51, Name: "writing"}

type writingRequest struct {
	ID   protocol.CID   `cbor:"1,keyasint"`
	Each []protocol.CID `cbor:"3,keyasint,omitempty"` // earlier releases ignore it
}

// Bounded implements protocol.Question.
func (q writingRequest) Bounded() bool { return q.ID.Defined() && len(q.Each) <= MaxRoots }

type writingAnswer struct {
	protocol.Answerer
	Running bool   `cbor:"2,keyasint,omitempty"`
	Each    []bool `cbor:"4,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (a writingAnswer) Bounded() bool { return len(a.Each) <= MaxRoots }

// writes counts a node's running writes of each root, job or ID.
type writes struct {
	mu      sync.Mutex
	running map[protocol.CID]int
}

func (w *writes) add(ids []protocol.CID, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == nil {
		w.running = map[protocol.CID]int{}
	}
	for _, id := range ids {
		w.running[id] += n
		if w.running[id] == 0 {
			delete(w.running, id)
		}
	}
}

func (w *writes) has(id protocol.CID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.running[id] > 0
}

// Writing marks some roots or jobs as being written. The caller calls it before it places them, and calls
// end once when their pins or commits have been written, or have failed.
func (s *Service) Writing(ids ...protocol.CID) (end func()) {
	s.writes.add(ids, 1)
	return func() { s.writes.add(ids, -1) }
}

func writePrefix(writer peer.ID) string {
	c := protocol.NewCID(protocol.CodecRaw, []byte(writer))
	return string(c[:len(c)-writeNonce])
}

// BeginWrite returns the ID of a new write, and renews its leases until the caller calls end.
func (s *Service) BeginWrite() (id protocol.CID, end func()) {
	id, ended := protocol.CID(writePrefix(s.cluster.ID())+rand.Text()[:writeNonce]), make(chan struct{})
	unmark := s.Writing(id)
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
		unmark()
		close(ended)
	}
}

func (s *Server) writing(_ context.Context, _ peer.ID, q *writingRequest) (*writingAnswer, error) {
	a := &writingAnswer{Running: s.service.writes.has(q.ID)}
	for _, id := range q.Each {
		a.Each = append(a.Each, s.service.writes.has(id))
	}
	return a, nil
}

// NotWriting returns those of some roots or jobs that no live member is writing. It returns none if a
// member does not say. A pin or commit that is not found afterward has been abandoned.
func (s *Service) NotWriting(ctx context.Context, ids []protocol.CID) map[protocol.CID]bool {
	idle := map[protocol.CID]bool{}
	for some := range slices.Chunk(ids, MaxRoots) {
		q := &writingRequest{ID: some[0], Each: some}
		answers, err := fanout.Map(ctx, parallelPlacements, s.cluster.Alive(), func(ctx context.Context, id peer.ID) (*writingAnswer, error) {
			return rpc.Ask(ctx, s.cluster.Wire, id, writingCall, q, s.waitFor(id, rpc.CallWait))
		})
		if err != nil {
			return nil
		}
		for i, id := range some {
			mayBeWriting := func(a *writingAnswer) bool { return len(a.Each) != len(some) || a.Each[i] }
			if !slices.ContainsFunc(answers, mayBeWriting) {
				idle[id] = true
			}
		}
	}
	return idle
}

// EndAbandonedWrites ends this node's leases for the writes that their writers no longer know. It returns
// the roots that have pinned leases on the same pieces, because those writes may never have pinned them.
func (s *Service) EndAbandonedWrites(ctx context.Context) (unconfirmed map[protocol.CID]bool, err error) {
	pieces := map[protocol.CID][]protocol.CID{} // by write
	err = s.Segments.Each(func(item scheduler.Item) {
		if !item.Primary && !ForJob(item) {
			pieces[item.Owner] = append(pieces[item.Owner], item.Root)
		}
	})
	if err != nil || len(pieces) == 0 {
		return nil, err
	}
	var mu sync.Mutex
	abandoned := map[protocol.CID]bool{} // pieces
	err = fanout.Do(ctx, parallelPlacements, s.cluster.Alive(), func(ctx context.Context, writer peer.ID) error {
		for id := range pieces {
			if !strings.HasPrefix(string(id), writePrefix(writer)) {
				continue
			}
			if a, err := rpc.Ask(ctx, s.cluster.Wire, writer, writingCall, &writingRequest{ID: id}, rpc.CallWait); err != nil || a.Running {
				continue
			}
			if err := s.Segments.Renew(id, time.Time{}); err != nil {
				return err
			}
			mu.Lock()
			for _, piece := range pieces[id] {
				abandoned[piece] = true
			}
			mu.Unlock()
		}
		return nil
	})
	if err != nil || len(abandoned) == 0 {
		return nil, err
	}
	unconfirmed = map[protocol.CID]bool{}
	err = s.Segments.Each(func(item scheduler.Item) {
		if item.Primary && abandoned[item.Root] {
			unconfirmed[item.Owner] = true
		}
	})
	return unconfirmed, err
}
