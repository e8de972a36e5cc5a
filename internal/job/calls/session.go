package calls

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// maxWaiting is how many bytes of calls may wait here before who has more waits.
const maxWaiting = 256 << 20

// Place is a node that could answer calls.
type Place struct {
	ID    peer.ID
	Name  string
	Slots int
	Load  int // tasks that run and wait there, as it last said
}

// Mesh is where the nodes are that answer calls.
type Mesh interface {
	// Places are the nodes that could answer the session's calls now; if none, why.
	Places() ([]Place, error)
	// Changed is closed when Places may have changed.
	Changed() <-chan struct{}
	// Dial opens a stream that ends with ctx, and when the node is known to be gone.
	Dial(ctx context.Context, id peer.ID) (io.ReadWriteCloser, error)
	// Busy is told when the session begins to have calls without an answer, and when it
	// ceases to.
	Busy(bool)
}

// Options say how a session's calls are answered.
type Options struct {
	Program protocol.Program
	Workers int  // programs at most at once; 0 is as many as there are slots
	Now     bool // they begin whatever the slots
	// Once has a call answered anew only when the program has ended that had it: never
	// by two at the same time, where one takes long.
	Once   bool
	Logger *slog.Logger
}

// Listener hears what comes of a session. A method that blocks holds up the program from
// which the news comes, and in time the session.
type Listener interface {
	Replied(call uint64, reply []byte)
	// GaveUp says that the programs which had the call have ended, too many of them.
	GaveUp(call uint64, why Loss)
	// Messaged is what a program says besides its replies. Those of a session have
	// numbers, from 1.
	Messaged(program uint64, body []byte)
	// Left says that a program has ended which had started. Nothing comes of it any more.
	Left(program uint64, why Loss)
	Logged(node string, text []byte)
	// Staffed says how many programs may answer at once, and where.
	Staffed(workers int, nodes []string)
}

// Loss is the end of a program.
type Loss struct {
	Node   string
	Text   string
	Log    []byte // the end of what it said on standard error
	Status *int   // as in an EndedError; nil when its node was lost
}

// ErrNobody is why a session ends that nobody can answer.
var ErrNobody = errors.New("no node answers calls")

// Session has calls answered. See the package's comment.
type Session struct {
	o    Options
	mesh Mesh
	to   Listener
	id   uint64
	most int // maxWaiting; less in tests

	ctx    context.Context // ends with the session: its streams hang on it
	cancel context.CancelFunc
	wg     sync.WaitGroup
	ended  chan struct{} // closed when the session is over and all of it has ended
	stir   chan struct{} // holds a token when there are calls again

	mu      sync.Mutex // guards all below
	change  *sync.Cond // when fewer bytes wait, or it is over
	calls   map[uint64]*call
	waiting line
	workers []*worker
	hired   uint64 // programs, over all
	places  []Place
	sick    map[peer.ID]*sickness
	alone   time.Time // since when there has been nobody who could answer
	last    bool      // no more calls will come
	over    bool
	err     error // why
}

// call is one that has not been answered.
type call struct {
	id     uint64
	body   []byte
	at     []*worker // who have it
	since  time.Time // that the last of them has
	deaths int       // of programs that had it
	done   bool      // answered, or nobody wants it any more
}

// Open begins a session. It fails with ErrNobody and the reason when no node could answer.
// It ends with ctx, by Close, or when all has come true that Finish asks for.
func Open(ctx context.Context, o Options, mesh Mesh, to Listener) (*Session, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	places, err := mesh.Places()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNobody, err)
	}
	s := &Session{
		o: o, mesh: mesh, to: to, id: rand.Uint64(), most: maxWaiting, calls: map[uint64]*call{}, places: places, sick: map[peer.ID]*sickness{},
		ended: make(chan struct{}), stir: make(chan struct{}, 1),
	}
	s.change = sync.NewCond(&s.mu)
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.wg.Go(s.tend)
	if o.Now {
		s.mu.Lock()
		s.hire(1)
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

// ErrOver is what a session fails with that has ended.
var ErrOver = errors.New("the session is over")

// end ends the session, for the first reason. It is called with mu held.
func (s *Session) end(why error) {
	if s.over {
		return
	}
	if why == nil || errors.Is(why, context.Canceled) {
		why = ErrOver
	}
	s.over, s.err = true, why
	s.change.Broadcast()
	if len(s.calls) > 0 {
		s.mesh.Busy(false)
	}
	s.cancel()
}

// Call has a call answered, and waits while too much waits. The number is new. It fails
// when the session is over, with the reason.
func (s *Session) Call(id uint64, body []byte) error {
	if len(body) > protocol.MaxCall {
		return fmt.Errorf("%w: a call of %d bytes, at most %d", ErrCall, len(body), protocol.MaxCall)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.waiting.bytes > s.most && !s.over {
		s.change.Wait()
	}
	switch {
	case s.over:
		return s.err
	case s.last:
		return fmt.Errorf("%w: there were to be no more", ErrCall)
	case s.calls[id] != nil:
		return fmt.Errorf("%w: two have the number %d", ErrCall, id)
	}
	c := &call{id: id, body: body}
	s.calls[id] = c
	s.waiting.add(c)
	if len(s.calls) == 1 {
		s.mesh.Busy(true)
		select {
		case s.stir <- struct{}{}:
		default:
		}
	}
	s.deal()
	return nil
}

// ErrCall is what Call fails with that was called wrongly.
var ErrCall = errors.New("not a call")

// Forget has a call not begin, or else drops its reply.
func (s *Session) Forget(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.calls[id]; c != nil && !c.done {
		c.done = true
		s.forget(c)
	}
}

// Message tells a program something, and waits while too much is on its way there. It is
// lost on one that has ended.
func (s *Session) Message(program uint64, body []byte) {
	s.mu.Lock()
	at := slices.IndexFunc(s.workers, func(w *worker) bool { return w.id == program })
	if at < 0 {
		s.mu.Unlock()
		return
	}
	out := s.workers[at].out
	s.mu.Unlock()
	_ = out.Send(kindMessage, body)
}

// forget ends the counting of a call. It is called with mu held.
func (s *Session) forget(c *call) {
	delete(s.calls, c.id)
	if len(s.calls) > 0 || s.over {
		return
	}
	s.mesh.Busy(false)
	if s.last {
		s.end(nil)
	}
}

// Finish has the session end when all calls have been answered.
func (s *Session) Finish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last = true; len(s.calls) == 0 {
		s.end(nil)
	}
}

// Close ends the session with all programs that it has, and waits for that. It may be
// called twice.
func (s *Session) Close() {
	s.cancel()
	<-s.ended
}

// Ended is closed when the session is over and nothing of it is left.
func (s *Session) Ended() <-chan struct{} { return s.ended }

// Err is why the session is over: ErrOver when that was asked for.
func (s *Session) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}
