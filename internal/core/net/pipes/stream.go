package pipes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/pipes/resumable"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// staleAfter is how long a link is kept while its peer is suspected. After that, TCP's backoff
	// would make it recover later than a new one.
	staleAfter = 5 * time.Second
	// answerWait bounds one attempt.
	answerWait = 5 * time.Second
	// codeAborted resets a link whose stream has ended, so that the peer need not ask.
	codeAborted network.StreamErrorCode = 1
)

// reachBackoff spaces the attempts to reach the peer.
var reachBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: time.Second}

// stream supplies a resumable.Conn with links. Only the node that opened it opens further links, so
// two never compete. The other node asks for one, which also tells it whether the stream still exists.
type stream struct {
	*resumable.Conn
	endpoint *Endpoint
	key      streamKey
	opener   bool
	offered  chan struct{} // signaled when the opener has sent a link
	attempts uint64        // at the opener, the last epoch that it has tried; only run uses it

	mu    sync.Mutex
	link  network.Stream // the newest one; nil if that has broken
	epoch uint64         // of the newest link
}

func (s *stream) Peer() peer.ID { return s.key.peer }

func (s *stream) Abort() { s.Conn.Abort(io.ErrClosedPipe) }

// run carries the stream until it is done. It aborts it when ctx ends.
func (s *stream) run(ctx context.Context) {
	defer context.AfterFunc(ctx, func() { s.end("this node is stopping") })()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // exits when ctx is done
		if lifetime.Await(ctx, s.Done()) {
			cancel()
		}
	}()
	for link := s.current(); link != nil; link = s.awaitLink(ctx) {
		s.carry(ctx, link)
	}
	s.end(fmt.Sprintf("it has been out of reach for %v", protocol.Grace))
}

// end aborts the stream for a reason, unless it is done, and resets any link that it has.
func (s *stream) end(why string) {
	s.lose(why)
	s.dropLink(math.MaxUint64)
}

func (s *stream) lose(why string) { s.Conn.Abort(fmt.Errorf("%w: %s", ErrLost, why)) }

func (s *stream) current() network.Stream {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.link
}

// carry uses a link until it breaks.
func (s *stream) carry(ctx context.Context, link network.Stream) {
	stop := lifetime.Start(ctx, func(ctx context.Context) {
		if s.endpoint.awaitSilence(ctx, s.Peer()) {
			_ = link.Reset()
		}
	})
	err := s.Carry(abortable{link, s.Conn})
	stop()
	if reset, ok := errors.AsType[*network.StreamError](err); ok && reset.Remote && reset.ErrorCode == codeAborted {
		s.lose("it has ended the stream")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.link == link {
		s.link = nil
	}
}

// abortable is a link whose reset tells the peer whether the stream has ended too.
type abortable struct {
	network.Stream
	conn *resumable.Conn
}

func (l abortable) Reset() error {
	if l.conn.Err() != nil {
		return l.ResetWithError(codeAborted)
	}
	return l.Stream.Reset()
}

// awaitLink returns the next link, or nil if the stream is done or protocol.Grace has passed.
func (s *stream) awaitLink(ctx context.Context) network.Stream {
	ctx, cancel := context.WithTimeout(ctx, protocol.Grace)
	defer cancel()
	members := s.endpoint.cluster
	for pause := reachBackoff.First; ctx.Err() == nil && !s.isDone(); pause = reachBackoff.Next(pause) {
		changed := members.Changed()
		if members.Exited(s.Peer()) {
			s.lose("it has stopped")
			break
		}
		if s.current() == nil {
			s.reach(ctx)
		}
		if link := s.current(); link != nil {
			return link
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-s.offered:
		case <-time.After(pause):
		}
	}
	return nil
}

func (s *stream) isDone() bool {
	select {
	case <-s.Done():
		return true
	default:
		return false
	}
}

// reach makes one attempt to get a new link, or to have the opener send one.
func (s *stream) reach(ctx context.Context) {
	s.mu.Lock()
	h := hello{kindQuery, s.key.id, s.epoch}
	s.mu.Unlock()
	if s.opener {
		s.attempts++
		h.kind, h.epoch = kindResume, s.attempts
	}
	link, answer, err := s.endpoint.ask(ctx, s.Peer(), h)
	switch {
	case errors.Is(err, multistream.ErrNotSupported[libp2p.ID]{}):
		s.lose("it is stopping, or has restarted")
	case err != nil:
	case answer == answerKnown && s.opener:
		s.offer(link, h.epoch)
	case answer == answerKnown:
		_ = link.Close()
	default:
		s.lose("it has ended the stream, or has restarted")
		_ = link.Close()
	}
}

// offer replaces the current link, unless that is newer.
func (s *stream) offer(link network.Stream, epoch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch <= s.epoch || s.isDone() {
		_ = link.Reset()
		return
	}
	if s.link != nil {
		_ = s.link.Reset()
	}
	s.link, s.epoch = link, epoch
	lifetime.Signal(s.offered)
}

// dropLink resets the current link, unless it is newer than epoch.
func (s *stream) dropLink(epoch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.link != nil && s.epoch <= epoch {
		_ = abortable{s.link, s.Conn}.Reset()
	}
}

// ask sends a hello on a new libp2p stream, and returns that stream and the answer.
func (e *Endpoint) ask(ctx context.Context, to peer.ID, h hello) (link network.Stream, answer byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	if !e.cluster.IsRemote(to) {
		// The mesh redials its region. Dials that overlap without a pause would share one stale result.
		ctx = network.WithNoDial(ctx, "resuming")
	}
	link, err = e.cluster.Wire.Open(ctx, to, e.protocol)
	if err != nil {
		return nil, 0, err
	}
	stop := context.AfterFunc(ctx, func() { _ = link.Reset() })
	var b [1]byte
	if err = h.write(link); err == nil {
		_, err = io.ReadFull(link, b[:])
	}
	if !stop() || err != nil {
		return nil, 0, errors.Join(err, ctx.Err(), link.Reset())
	}
	return link, b[0], nil
}

// awaitSilence returns true when a peer has been suspected for staleAfter, and false when ctx ends.
func (e *Endpoint) awaitSilence(ctx context.Context, p peer.ID) bool {
	var stale <-chan time.Time
	for {
		changed := e.cluster.Changed()
		if !e.cluster.Gone(p) {
			stale = nil
		} else if stale == nil {
			stale = time.After(staleAfter)
		}
		select {
		case <-ctx.Done():
			return false
		case <-stale:
			return true
		case <-changed:
		}
	}
}
