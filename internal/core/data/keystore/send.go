package keystore

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/keystore/voting"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// An RPC and a flush cost more than the request that they serve. Looks and stores therefore wait for a node's earlier
// messages, and then travel together. Other requests never wait, so that a busy voter does not look like a slow one.
const (
	// maxInFlight bounds the batches that a node has yet to answer.
	maxInFlight = 2
	// batchBytes keeps a batch of small entries small enough for a shared stream.
	batchBytes = 14 << 10
	// requestBytes is more than a look or a store needs besides its name and its entry.
	requestBytes = 200
)

// sender sends the requests of this node.
type sender struct {
	cfg   Config
	voter *voting.Voter
	work  *lifetime.Broadcast

	mu     sync.Mutex
	queues map[peer.ID]*queue
}

// queue holds the calls that wait for a node.
type queue struct {
	calls    []*call
	inFlight int
}

// call is one request to one node.
type call struct {
	request  *voting.Request
	wait     time.Duration
	expires  time.Time // after this, it is not sent any more
	complete func(*voting.Response)
}

func newSender(cfg Config, voter *voting.Voter, work *lifetime.Broadcast) *sender {
	return &sender{cfg: cfg, voter: voter, work: work, queues: map[peer.ID]*queue{}}
}

// Ask implements voting.World.
func (s *sender) Ask(
	ctx context.Context, to []peer.ID, q *voting.Request, wait time.Duration, isEnough func(voting.Responses) bool,
) voting.Responses {
	type answer struct {
		from     peer.ID
		response *voting.Response
	}
	answers := make(chan answer, len(to))
	for _, id := range to {
		s.start(ctx, id, &call{q, wait, time.Now().Add(wait), func(r *voting.Response) { answers <- answer{id, r} }})
	}

	tick := time.NewTicker(voting.AskTick)
	defer tick.Stop()
	if q.Wait { // an idle watch must cost nothing
		tick.Stop()
	}
	rs := voting.Responses{}
	for len(rs) < len(to) {
		woken := s.work.Next()
		if isEnough != nil && isEnough(rs) {
			break
		}
		select {
		case a := <-answers:
			rs[a.from] = a.response
		case <-woken:
		case <-tick.C:
		case <-ctx.Done():
			return rs
		}
	}
	return rs
}

// start sends a call in the background. Only a watch ends with the context of its caller.
func (s *sender) start(caller context.Context, to peer.ID, c *call) {
	leave, ok := s.cfg.Group.Enter()
	if !ok {
		c.complete(nil)
		return
	}
	defer leave()

	if op := c.request.Op; op != voting.OpLook && op != voting.OpStore {
		s.cfg.Group.Run(func(ctx context.Context) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			if c.request.Wait {
				defer context.AfterFunc(caller, cancel)()
			}
			s.send(ctx, to, []*call{c})
		})
		return
	}
	if s.enqueue(to, c) {
		s.cfg.Group.Run(func(ctx context.Context) {
			for batch := s.take(to); batch != nil; batch = s.take(to) {
				s.send(ctx, to, batch)
			}
		})
	}
}

// enqueue adds a call to a node's queue, and reports whether the caller must start to send batches.
func (s *sender) enqueue(to peer.ID, c *call) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queues[to]
	if q == nil {
		q = &queue{}
		s.queues[to] = q
	}
	q.calls = append(q.calls, c)
	if q.inFlight == maxInFlight {
		return false
	}
	q.inFlight++
	return true
}

// take returns the next batch for a node. After nil, the caller must stop.
func (s *sender) take(to peer.ID) (batch []*call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q, now, bytes := s.queues[to], time.Now(), 0
	for len(q.calls) > 0 && len(batch) < maxBatch {
		c := q.calls[0]
		bytes += c.size()
		if len(batch) > 0 && bytes > batchBytes {
			break
		}
		q.calls = q.calls[1:]
		if now.After(c.expires) {
			c.complete(nil)
		} else {
			batch = append(batch, c)
		}
	}
	if batch == nil {
		q.inFlight--
	}
	if q.inFlight == 0 {
		delete(s.queues, to)
	}
	return batch
}

func (c *call) size() int {
	size := requestBytes + len(c.request.Name.Key)
	if row := c.request.Row; row != nil {
		size += len(row.Name.Key) + len(row.Signed.Body) + len(row.Signed.Sig)
	}
	return size
}

// send completes calls to a node.
func (s *sender) send(ctx context.Context, to peer.ID, calls []*call) {
	for len(calls) > 0 {
		responses := s.exchange(ctx, to, calls)
		if len(responses) == 0 || len(responses) > len(calls) {
			responses = make([]*voting.Response, len(calls))
		}
		for i, r := range responses {
			if !r.Answers(calls[i].request) {
				r = nil
			}
			calls[i].complete(r)
		}
		calls = slices.Delete(calls, 0, len(responses))
	}
}

// exchange sends one message, and returns the responses in its reply.
func (s *sender) exchange(ctx context.Context, to peer.ID, calls []*call) []*voting.Response {
	c := s.cfg.Cluster
	m := &message{Region: c.Region(), Known: s.voter.Known()}
	var wait time.Duration
	for _, call := range calls {
		m.Requests = append(m.Requests, call.request)
		wait = max(wait, call.wait)
	}
	answer, err := rpc.Ask(ctx, c.Wire, to, keysCall, m, wait)
	if err != nil {
		return nil
	}

	s.cfg.Entries.NoteClock(to, answer.Clock)
	if c.HasRole(to, protocol.RoleStore) {
		s.voter.Learn(answer.Known)
	}
	return answer.Responses
}
