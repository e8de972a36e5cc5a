package entries

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// An RPC costs more than the request that it carries, and a disk write costs more than one entry.
// Concurrent requests to the same node are therefore batched, so putting a directory of many files
// takes few RPCs.

const (
	// maxAccesses bounds this node's concurrent reads and writes. Further ones wait.
	maxAccesses = 256
	// maxUnbatched bounds the concurrent requests that have an RPC of their own, because a node
	// serves a limited number of RPCs.
	maxUnbatched = 32
	// batchDelay is how long a request waits for others while other accesses are in progress.
	// maxBatchDelay applies instead while an earlier batch to the same node is unanswered.
	batchDelay    = 300 * time.Microsecond
	maxBatchDelay = 3 * time.Millisecond
	// batchTimeout bounds the RPC of a batch, whose signatures a slow or busy node may need seconds
	// to verify. An access that cannot wait has turned to other replicas by then.
	batchTimeout = 5 * rpc.CallWait
	// unbatchedFor is how long requests go one by one to a node that refused a batch.
	unbatchedFor = time.Minute
)

// batcher collects requests into batches, one for each node.
type batcher struct {
	accesses  chan struct{}       // semaphore for accesses
	unbatched *semaphore.Weighted // for unbatched requests

	mu        sync.Mutex
	pending   map[peer.ID]*batch
	inFlight  map[peer.ID]int       // number of unanswered batches
	noBatches map[peer.ID]time.Time // nodes that get no batches, and until when
}

func newBatcher() batcher {
	return batcher{
		accesses: make(chan struct{}, maxAccesses), unbatched: semaphore.NewWeighted(maxUnbatched),
		pending: map[peer.ID]*batch{}, inFlight: map[peer.ID]int{}, noBatches: map[peer.ID]time.Time{},
	}
}

// batch is the requests that are waiting to be sent to one node.
type batch struct {
	requests []*request
	bytes    int
	timer    *time.Timer // sends the batch
}

// request is one message of an access to one replica.
type request struct {
	ctx      context.Context // of the access, which waits in another goroutine
	ask      scheduler.Ask
	complete func(scheduler.Reply, error)
}

// enqueue adds a request of an access to a batch, if other accesses are in progress. It is an
// rpc.QueueFunc.
func (c *client) enqueue(ctx context.Context, a scheduler.Ask, done func(scheduler.Reply, error)) bool {
	if a.Question == scheduler.AskCopy || len(c.batcher.accesses) < 2 || c.batcher.refusesBatches(a.To) {
		return false
	}
	c.batcher.add(&request{ctx, a, done}, c.sendBatch)
	return true
}

// ask sends a request to a node, in a batch if possible, and waits for the reply.
func (c *client) ask(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
	var reply scheduler.Reply
	done := make(chan error, 1)
	answered := func(r scheduler.Reply, err error) {
		reply = r
		done <- err
	}
	if !c.enqueue(ctx, a, answered) {
		return c.sendUnbatched(ctx, a)
	}
	select {
	case err := <-done:
		return reply, err
	case <-ctx.Done():
		return scheduler.Reply{}, ctx.Err()
	}
}

func (g *batcher) refusesBatches(id peer.ID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	until, refused := g.noBatches[id]
	if refused && time.Now().After(until) {
		delete(g.noBatches, id)
		return false
	}
	return refused
}

func (g *batcher) suspendBatches(id peer.ID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.noBatches[id] = time.Now().Add(unbatchedFor)
}

// add queues a request. A timer soon passes its batch to send.
func (g *batcher) add(q *request, send func([]*request)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	to := q.ask.To
	b := g.pending[to]
	if b == nil {
		b = &batch{}
		g.pending[to] = b
		began := time.Now()
		b.timer = time.AfterFunc(batchDelay, func() {
			if requests := g.take(to, b, time.Since(began)); requests != nil {
				send(requests)
				g.finished(to)
			}
		})
	}
	b.requests = append(b.requests, q)
	b.bytes += len(q.ask.Entry.Body)
	if len(b.requests) == protocol.MaxSeveral || b.bytes > entryPage {
		delete(g.pending, to) // the next request starts a new batch
	}
}

// take returns the requests of a batch, or nil if the batch should wait for more.
func (g *batcher) take(to peer.ID, b *batch, waited time.Duration) []*request {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.pending[to] == b {
		if g.inFlight[to] > 0 && waited < maxBatchDelay {
			b.timer.Reset(batchDelay)
			return nil
		}
		delete(g.pending, to)
	}
	g.inFlight[to]++
	return b.requests
}

func (g *batcher) finished(to peer.ID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inFlight[to]--; g.inFlight[to] == 0 {
		delete(g.inFlight, to)
	}
}

// sendBatch sends requests to one node. It waits for the answer until all their callers give up.
func (c *client) sendBatch(all []*request) {
	if len(all) == 1 {
		all[0].complete(c.sendUnbatched(all[0].ctx, all[0].ask))
		return
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(all[0].ctx))
	defer cancel()
	var waiting atomic.Int32
	waiting.Store(int32(len(all)))
	for _, q := range all {
		defer context.AfterFunc(q.ctx, func() {
			if waiting.Add(-1) == 0 {
				cancel()
			}
		})()
	}
	to := all[0].ask.To
	several, order := encodeBatch(all)
	answer, err := rpc.Ask(ctx, c.cfg.Wire, to, protocol.SeveralCall, several, batchTimeout)
	if err == nil {
		c.clocks.note(to, answer.Clock)
	}
	if err == nil && len(answer.Each) != len(order) {
		err = errors.New("the answer does not match the batch")
	}
	if _, ok := errors.AsType[rpc.RemoteError](err); ok {
		c.batcher.suspendBatches(to)
		for _, q := range order {
			go func() { q.complete(c.sendUnbatched(q.ctx, q.ask)) }() // ends with its access
		}
		return
	}
	for i, q := range order {
		switch {
		case err != nil:
			q.complete(rpc.ReplyOf(answer), err)
		case answer.Each[i].Later: // never true for the first request, so every batch makes progress
			c.batcher.add(q, c.sendBatch)
		default:
			q.complete(c.replyOf(ctx, q.ask, rpc.ReplyOf(answer), &answer.Each[i]))
		}
	}
}

// encodeBatch returns the message for a batch, and the requests in the order of their answers.
func encodeBatch(all []*request) (*protocol.Several, []*request) {
	s := &protocol.Several{}
	var looks, promises, accepts, mirrors []*request
	for _, q := range all {
		switch q.ask.Question {
		case scheduler.AskLook, scheduler.AskConsult:
			s.Looks, looks = append(s.Looks, q.ask.Name), append(looks, q)
		case scheduler.AskPromise:
			s.Promises, promises = append(s.Promises, protocol.Promise{Name: q.ask.Name, Ballot: q.ask.Ballot}), append(promises, q)
		case scheduler.AskMirror:
			s.Mirrors, mirrors = append(s.Mirrors, q.ask.Entry), append(mirrors, q)
		default:
			s.Accepts, accepts = append(s.Accepts, q.ask.Entry), append(accepts, q)
		}
	}
	return s, slices.Concat(looks, promises, accepts, mirrors)
}

// replyOf verifies one part of a batch's answer. Common holds the fields that all parts share.
func (c *client) replyOf(ctx context.Context, a scheduler.Ask, common scheduler.Reply, p *protocol.Part) (scheduler.Reply, error) {
	common.Full = common.Full || p.Full
	if p.Error != "" {
		return common, rpc.RemoteError(p.Error)
	}
	if err := c.verifier.verifyAnswer(ctx, a.To, p.Told); err != nil {
		return scheduler.Reply{}, err
	}
	common.Told = p.Told
	return common, nil
}
