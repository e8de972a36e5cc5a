package calls

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

// maxQueuedBytes is the number of queued bytes above which Call blocks.
const maxQueuedBytes = 256 << 20

// Node is a node that can run workers.
type Node struct {
	ID    peer.ID
	Name  string
	Slots int // the session's workers that it can run at once
	Load  int // running and queued tasks, as last reported
	// Paused means that the node gets no workers until it resumes.
	Paused bool
}

// Mesh is the session's view of the nodes.
type Mesh interface {
	// Places returns the nodes that can run the session's workers. If no node can, the error says
	// why.
	Places() ([]Node, error)
	// Changed is closed when Places may have changed.
	Changed() <-chan struct{}
	// Suspected reports whether a node has stopped answering. It may be back in a moment.
	Suspected(id peer.ID) bool
	// Expect is called repeatedly for each node that owes replies, so that its silence is noticed soon.
	Expect(id peer.ID)
	// Dial opens a stream that closes when ctx ends or the node is lost. It outlasts a suspicion.
	Dial(ctx context.Context, id peer.ID) (io.ReadWriteCloser, error)
	// Busy is called with true when the session gets its first pending call, and with false when it
	// has none left.
	Busy(bool)
}

// Options configure a session.
type Options struct {
	Program protocol.Program
	Reserve protocol.Require // what each worker holds until it exits
	Workers int              // maximum number of workers; 0 means one per slot
	Now     bool             // start workers even if no slot is free
	// Borrow starts one of the workers even if no slot is free. It takes the place of a caller that
	// keeps its own slot while it waits, so that such callers cannot deadlock by filling the mesh.
	Borrow bool
	// Once disables speculative execution, so that a call is retried only after its worker has
	// exited.
	Once bool
	// Depth and Family are those of protocol.Engage. The default Family is the session itself.
	Depth  int
	Family uint64
	// Extend, if set, is called when calls wait for want of workers. It may add nodes with that many slots to
	// Mesh.Places. It is called in a goroutine of its own, once at a time.
	Extend func(ctx context.Context, slots int)

	Confinement protocol.Confinement
	Secrets     []protocol.Secret // for the workers' environment
}

// Listener receives a session's events. A method that blocks stalls the worker that caused the
// event, and eventually the session.
type Listener interface {
	Replied(call uint64, reply []byte)
	// GaveUp reports that a call failed because too many workers crashed, or nodes were lost, with it.
	GaveUp(call uint64, why Loss)
	// Messaged delivers a worker's message. A session numbers its workers from 1.
	Messaged(program uint64, body []byte)
	// Left reports the exit of a worker that had started. It is the worker's last event.
	Left(program uint64, why Loss)
	Logged(node string, text []byte)
	// Staffed reports how many workers can run at once, and on which nodes.
	Staffed(workers int, nodes []string)
}

// Loss describes how a worker exited.
type Loss struct {
	Node      string
	Text      string
	Log       []byte // the tail of its standard error
	Status    *int   // as in an EndedError; nil when its node was lost
	Preempted bool   // its node needed its resources
}

// ErrNoNodes means that no node can run the session's workers.
var ErrNoNodes = api.ErrNoCapableNode

// Session distributes calls to workers. See the package comment.
type Session struct {
	o         Options
	mesh      Mesh
	listener  Listener
	id        uint64
	maxQueued int // maxQueuedBytes, or less in tests

	callerCtx context.Context // that of Open

	ctx    context.Context // canceled when the session ends, which closes its streams
	cancel context.CancelFunc
	wg     sync.WaitGroup
	ended  chan struct{} // closed when all of the session's goroutines have exited
	wake   chan struct{} // signaled when an idle session gets a call

	mu            sync.Mutex // guards all below
	change        *sync.Cond // signaled when the queue shrinks or the session ends
	calls         map[uint64]*call
	removed       int64 // calls that are no longer pending
	counts        callerCounts
	failures      callerFailures
	queue         callQueue
	firstCall     []byte // see SetFirstCall
	workers       []*worker
	avgDuration   time.Duration // like that of a worker; 0 before the first reply
	lastWorkerID  uint64        // number of workers ever started
	memory        int64         // bytes that new workers reserve, because a node ran out of memory
	places        []Node
	shortage      shortage
	failed        map[peer.ID]*nodeFailures
	noNodesSince  time.Time // since when no node has been available
	nodesPaused   bool      // a paused node could run workers
	pauseReported bool      // the listener knows that the calls wait for it
	finishing     bool      // Finish was called
	over          bool
	err           error // why the session ended
}

// call is a pending call.
type call struct {
	id         uint64
	body       []byte
	header     []byte
	avoid      []peer.ID // see Request
	made       time.Time
	isParent   bool      // it has subtasks
	workers    []*worker // the workers that it is assigned to
	since      time.Time // when it was last assigned
	deaths     int       // workers that crashed while running it
	outages    []outage  // at most maxLostNodes
	done       bool      // answered or forgotten
	isCanceled bool      // it was forgotten because a user has canceled it
}

// Open starts a session. It returns an error that wraps ErrNoNodes if no node can run the workers.
// The session ends when ctx ends, on Close, or after Finish once all calls are answered.
func Open(ctx context.Context, o Options, mesh Mesh, to Listener) (*Session, error) {
	places, _, err := findPlaces(mesh)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoNodes, err)
	}
	s := &Session{
		o: o, mesh: mesh, listener: to, id: rand.Uint64(), maxQueued: maxQueuedBytes, calls: map[uint64]*call{},
		callerCtx: ctx, places: places, failed: map[peer.ID]*nodeFailures{},
		ended: make(chan struct{}), wake: make(chan struct{}, 1),
	}
	s.change = sync.NewCond(&s.mu)
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.wg.Go(s.monitor)
	if o.Now {
		s.mu.Lock()
		s.startWorkers(1)
		s.mu.Unlock()
	}
	go func() {
		defer close(s.ended)
		<-s.ctx.Done()
		s.mu.Lock()
		s.end(context.Cause(s.ctx))
		s.mu.Unlock()
		s.wg.Wait()
	}()
	return s, nil
}

// ErrEnded is returned by a session that was closed or has finished.
var ErrEnded = errors.New("the session is over")

// end ends the session and keeps the first reason. The caller must hold mu.
func (s *Session) end(why error) {
	if s.over {
		return
	}
	if why == nil || errors.Is(why, context.Canceled) {
		why = ErrEnded
	}
	s.over, s.err = true, why
	s.change.Broadcast()
	if len(s.calls) > 0 {
		s.mesh.Busy(false)
	}
	s.cancel()
}

// Call submits a call with a new ID, and blocks while the queue is full. If the session has ended,
// Call returns the reason.
func (s *Session) Call(id uint64, body []byte) error { return s.request(id, Request{Body: body}) }

// Request is a call to a Go function.
type Request struct {
	Body   []byte
	Header protocol.CallHeader
	// Avoid lists the nodes on which the call's items have failed. Such a call goes before all others.
	Avoid []peer.ID
	// Continues means that the call has the items that a reply has left out. It must be made while that reply is delivered.
	// It goes first too, and neither waits for room nor is refused after Finish.
	Continues bool
}

// request is Call for a Request.
func (s *Session) request(id uint64, r Request) error {
	body := r.Body
	if len(body) > protocol.MaxCall {
		return fmt.Errorf("%w: a call of %d bytes, at most %d", ErrInvalidCall, len(body), protocol.MaxCall)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.queue.bytes > s.maxQueued && !s.over && !r.Continues {
		s.change.Wait()
	}
	switch {
	case s.over:
		return s.err
	case s.finishing && !r.Continues:
		return fmt.Errorf("%w: the session accepts no more calls", ErrInvalidCall)
	case s.calls[id] != nil:
		return fmt.Errorf("%w: duplicate call number %d", ErrInvalidCall, id)
	}
	c := &call{id: id, body: body, header: encodeHeader(r.Header), avoid: r.Avoid, made: time.Now()}
	s.calls[id] = c
	if len(c.avoid) > 0 || r.Continues {
		s.queue.pushFront([]*call{c})
	} else {
		s.queue.add(c)
	}
	if len(s.calls) == 1 {
		s.mesh.Busy(true)
		lifetime.Signal(s.wake)
	}
	s.dispatch()
	return nil
}

// ErrInvalidCall is returned by Call for an invalid call.
var ErrInvalidCall = errors.New("invalid call")

// Forget cancels a call. If the call has already started, its reply is dropped, and a Go function's context is canceled.
func (s *Session) Forget(id uint64) { s.forget(id, false) }

// forget is Forget. With isCanceled, the jobs that the call has submitted are canceled too.
func (s *Session) forget(id uint64, isCanceled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.calls[id]; c != nil && !c.done {
		c.done = true
		c.isCanceled = isCanceled
		s.remove(c)
		for _, w := range c.workers {
			s.stopIfUseless(w)
		}
	}
}

// Message sends a message to a worker, and blocks while the worker's send buffer is full. A message
// to a worker that has exited is dropped.
func (s *Session) Message(program uint64, body []byte) {
	s.mu.Lock()
	at := slices.IndexFunc(s.workers, func(w *worker) bool { return w.id == program })
	if at < 0 {
		s.mu.Unlock()
		return
	}
	out := s.workers[at].out
	s.mu.Unlock()
	_ = out.Send(KindMessage, body)
}

// remove removes a call from the pending set. The caller must hold mu.
func (s *Session) remove(c *call) {
	delete(s.calls, c.id)
	s.removed++
	if len(s.calls) > 0 || s.over {
		return
	}
	s.mesh.Busy(false)
	if s.finishing {
		s.end(nil)
	}
}

// Finish ends the session once all calls have been answered.
func (s *Session) Finish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishing = true
	if len(s.calls) == 0 {
		s.end(nil)
	}
}

// Close ends the session, stops its workers and waits for them. It may be called twice.
func (s *Session) Close() {
	s.cancel()
	<-s.ended
}

// Ended returns a channel that is closed when the session has ended and released everything.
func (s *Session) Ended() <-chan struct{} { return s.ended }

// Err returns the reason why the session ended, which is ErrEnded after Close or Finish.
func (s *Session) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}
