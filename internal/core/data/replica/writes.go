package replica

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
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
	Running bool         `cbor:"2,keyasint,omitempty"`
	Each    []WriteState `cbor:"4,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (a writingAnswer) Bounded() bool { return len(a.Each) <= MaxRoots }

// WriteState says whether a root or a job is being written. A higher state overrides a lower one.
type WriteState uint8

// The states of a write. A pin or a commit that is not found after WriteIdle or WriteFailed will not come.
const (
	WriteIdle    WriteState = iota // no member is writing it
	WriteUnknown                   // some member has not said
	WriteFailed                    // a member has just failed to write it, and no other says that it is writing
	WriteRunning
)

// Ended reports whether the write is known to be over.
func (s WriteState) Ended() bool { return s == WriteIdle || s == WriteFailed }

const (
	// failureMemory is how long a node reports a failed write. It covers the collections that follow, but
	// not a second attempt from a node that then falls silent.
	failureMemory = time.Minute
	// maxFailedWrites bounds the failures that a node remembers.
	maxFailedWrites = 1 << 14
)

// writeTracker counts a node's writes of each root, job or ID.
type writeTracker struct {
	mu      sync.Mutex
	running map[protocol.CID]int
	failed  map[protocol.CID]time.Time
}

func (w *writeTracker) begin(ids []protocol.CID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == nil {
		w.running = map[protocol.CID]int{}
	}
	for _, id := range ids {
		w.running[id]++
		delete(w.failed, id)
	}
}

func (w *writeTracker) end(ids []protocol.CID, outcome error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if outcome != nil && (w.failed == nil || len(w.failed) >= maxFailedWrites) {
		w.failed = map[protocol.CID]time.Time{}
	}
	for _, id := range ids {
		w.running[id]--
		if w.running[id] == 0 {
			delete(w.running, id)
		}
		if outcome != nil {
			w.failed[id] = time.Now()
		}
	}
}

func (w *writeTracker) state(id protocol.CID) WriteState {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch at, failed := w.failed[id]; {
	case w.running[id] > 0:
		return WriteRunning
	case failed && time.Since(at) < failureMemory:
		return WriteFailed
	}
	return WriteIdle
}

// Writes announces this node's running writes, and asks about those of other nodes. It is safe for
// concurrent use.
//
// A write counts as running from before its first copy is placed until its pin or commit is written. A
// member that does not answer counts as a possible writer, so a running write is never reported as idle.
type Writes struct {
	service  *Service
	cluster  *cluster.Cluster
	segments *Segments
	group    *lifetime.Group
	tracker  writeTracker
}

// Mark marks some roots or jobs as being written. The caller calls it before it places them, and calls
// end once, when their pins or commits have been written or have failed.
func (w *Writes) Mark(ids ...protocol.CID) (end func(outcome error)) {
	w.tracker.begin(ids)
	return func(outcome error) { w.tracker.end(ids, outcome) }
}

func writePrefix(writer peer.ID) string {
	c := protocol.NewCID(protocol.CodecRaw, []byte(writer))
	return string(c[:len(c)-writeNonce])
}

// Begin returns the ID of a new write, and renews its leases until the caller calls end.
func (w *Writes) Begin() (id protocol.CID, end func()) {
	id, ended := protocol.CID(writePrefix(w.cluster.ID())+rand.Text()[:writeNonce]), make(chan struct{})
	unmark := w.Mark(id)
	w.group.Run(func(ctx context.Context) {
		for tick := time.Tick(WriteLease / 3); ; {
			select {
			case <-tick:
				w.service.Renew(ctx, id, w.cluster.Clock.Now().Add(WriteLease))
			case <-ended:
				return
			case <-ctx.Done():
				return
			}
		}
	})
	return id, func() {
		unmark(nil)
		close(ended)
	}
}

func (s *Server) writing(_ context.Context, _ peer.ID, q *writingRequest) (*writingAnswer, error) {
	a := &writingAnswer{Running: s.service.Writes.tracker.state(q.ID) == WriteRunning}
	for _, id := range q.Each {
		a.Each = append(a.Each, s.service.Writes.tracker.state(id))
	}
	return a, nil
}

// States asks all members about some roots or jobs. One that is not alive may be a writer that has only
// stalled.
func (w *Writes) States(ctx context.Context, ids []protocol.CID) map[protocol.CID]WriteState {
	alive, least := w.cluster.Alive(), WriteIdle
	if len(w.cluster.NotAlive()) > 0 {
		least = WriteUnknown
	}
	states := map[protocol.CID]WriteState{}
	for some := range slices.Chunk(ids, MaxRoots) {
		answers := make([][]WriteState, len(alive))
		fanout.Each(parallelPlacements, alive, func(n int, id peer.ID) {
			a, err := rpc.Ask(ctx, w.cluster.Wire, id, writingCall, &writingRequest{ID: some[0], Each: some}, waitFor(w.cluster, id, rpc.CallWait))
			if err == nil && len(a.Each) == len(some) {
				answers[n] = a.Each
			} else {
				answers[n] = slices.Repeat([]WriteState{WriteUnknown}, len(some))
			}
		})
		for i, id := range some {
			states[id] = least
			for _, each := range answers {
				states[id] = max(states[id], each[i])
			}
		}
	}
	return states
}

// EndAbandoned ends this node's leases for the writes that their writers no longer know. It returns
// the roots that have pinned leases on the same pieces, because those writes may never have pinned them.
func (w *Writes) EndAbandoned(ctx context.Context) (unconfirmed map[protocol.CID]bool, err error) {
	pieces := map[protocol.CID][]protocol.CID{} // by write
	err = w.segments.Each(func(item scheduler.Item) {
		if !item.Primary && !ForJob(item) {
			pieces[item.Owner] = append(pieces[item.Owner], item.Root)
		}
	})
	if err != nil || len(pieces) == 0 {
		return nil, err
	}
	var mu sync.Mutex
	abandoned := map[protocol.CID]bool{} // pieces
	err = fanout.Do(ctx, parallelPlacements, w.cluster.Alive(), func(ctx context.Context, writer peer.ID) error {
		for id := range pieces {
			if !strings.HasPrefix(string(id), writePrefix(writer)) {
				continue
			}
			if a, err := rpc.Ask(ctx, w.cluster.Wire, writer, writingCall, &writingRequest{ID: id}, rpc.CallWait); err != nil || a.Running {
				continue
			}
			if err := w.segments.Renew(id, time.Time{}); err != nil {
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
	err = w.segments.Each(func(item scheduler.Item) {
		if item.Primary && abandoned[item.Root] {
			unconfirmed[item.Owner] = true
		}
	})
	return unconfirmed, err
}
