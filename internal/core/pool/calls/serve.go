package calls

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// maxPipelined limits the calls that are pipelined to one worker, and therefore those that can
	// arrive before its node has paused it.
	maxPipelined = 64
	// slotIdle is how long an idle worker keeps its slot. It exceeds the time that a remote caller
	// needs to send the next call.
	slotIdle = 20 * time.Millisecond
	// slotWait is how long acquiring a free slot may take. After that, calls are returned to the
	// caller, because another node may have a slot.
	slotWait = 2 * time.Millisecond
	// yieldInterval is how often a busy worker checks whether other work is waiting for its slot.
	yieldInterval = 20 * time.Millisecond
)

// Host is the node on which workers run.
type Host interface {
	// Slot returns a slot that has not been acquired yet.
	Slot(c scheduler.Caller, now bool) Slot
	// Lease returns the lease, not yet acquired, of a worker in slot s. It returns nil if the worker
	// needs only the slot.
	Lease(from peer.ID, e *protocol.Engage, s Slot) (Lease, error)
	// Start starts a worker in slot s for a peer, and returns once it accepts calls. The worker is
	// stopped when ctx ends.
	Start(ctx context.Context, from peer.ID, e *protocol.Engage, s Slot, to Observer) (Program, error)
}

// Slot is a claim on one of a node's slots. It is not safe for concurrent use.
type Slot interface {
	// Ask requests the slot. The channel is closed when it is granted.
	Ask() (granted <-chan struct{}, err error)
	// Wanted reports whether the slot should be released because other work is waiting.
	Wanted() bool
	// Urge sets whether preemptible scripts may be stopped for the waiting request, or that of its lease. It
	// reports whether that would get it granted.
	Urge(urged bool) (canPreempt bool)
	// Give releases the slot, or withdraws the request.
	Give()
}

// Observer receives a worker's log and messages.
type Observer interface {
	Logged(text []byte)
	Messaged(body []byte) error
	// Waits reports that the current call has subtasks.
	Waits()
}

// Program is a running worker. It answers one call at a time.
type Program interface {
	// Message sends the worker a message, even during a call.
	Message(body []byte)
	// Call runs a call. An error means that the worker has exited.
	Call(call []byte) (reply []byte, err error)
	// Ended returns a channel that is closed when the worker has exited.
	Ended() <-chan struct{}
	// Close stops the worker and waits for it. If it had already exited, Close returns the reason.
	Close() error
}

// RefusedError is returned by a Host that will not run a worker. Retrying does not help.
type RefusedError struct{ Text string }

func (e *RefusedError) Error() string { return e.Text }

// EndedError reports that a worker has exited, with the tail of its log.
type EndedError struct {
	Text   string
	Log    []byte // at most protocol.MaxTail
	Status int    // the exit status, or the negated signal number
	// Preempted means that the node needed the worker's resources. If Memory is set, the next
	// workers should reserve that many bytes.
	Preempted bool
	Memory    int64
}

func (e *EndedError) Error() string { return e.Text }

// Serve starts a worker and feeds it the calls from a stream. When the caller closes the session or
// goes away, either ctx must end or reads must fail. Serve returns once the worker has stopped.
func Serve(ctx context.Context, stream io.ReadWriter, from peer.ID, h Host) error {
	in := bufio.NewReaderSize(stream, readSize)
	kind, body, err := ReadFrame(in)
	if err != nil {
		return err
	}
	if kind != kindEngage {
		return frame.ErrMalformed
	}
	e, err := protocol.DecodeEngage(body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p := &workerServer{out: frame.NewOutbox(), cancel: cancel, wake: make(chan struct{}, 1), callerUrges: e.Urges}
	var others sync.WaitGroup
	defer others.Wait()
	defer p.out.Close()
	others.Go(func() {
		if p.out.Run(stream) != nil {
			cancel(nil)
		}
	})
	readErr := make(chan error, 1)
	go func() { // exits when the caller of Serve closes the stream
		readErr <- p.listen(in)
		cancel(nil)
	}()
	err = p.work(ctx, from, e, h)
	if ctx.Err() != nil { // the caller is gone
		select {
		case err := <-readErr:
			return err
		default:
			return ctx.Err()
		}
	}
	p.out.Post(kindDisengage, protocol.Encode(exitMessage(err)))
	p.out.Flush()
	return nil
}

// exitMessage returns the message that tells the caller why a worker exited.
func exitMessage(err error) protocol.Disengaged {
	d := protocol.Disengaged{Text: protocol.Cut(err.Error(), protocol.MaxText)}
	d.Refused = errors.As(err, new(*RefusedError))
	if ended, ok := errors.AsType[*EndedError](err); ok {
		d.Log = ended.Log[max(0, len(ended.Log)-protocol.MaxTail):]
		d.Status = ended.Status
		d.Preempted, d.Memory = ended.Preempted, ended.Memory
	}
	return d
}

// workerServer connects one stream to one worker.
type workerServer struct {
	out    *frame.Outbox
	cancel context.CancelCauseFunc // stops the worker
	wake   chan struct{}           // signaled when calls arrive

	urged       atomic.Bool // the caller's last kindUrge
	canPreempt  bool        // the last kindCanPreempt; used only by work
	callerUrges bool        // see protocol.Engage

	mu    sync.Mutex // guards all below
	queue [][]byte   // calls that have not started
	begun uint64     // number of calls started
	// program is nil until the worker has started. Messages that arrive before then are kept in
	// early.
	program Program
	early   [][]byte
	// unacked counts the kindReturn frames that the caller has not acknowledged. Calls that arrive in
	// the meantime are dropped, because the caller will reassign them.
	unacked int
}

// listen handles the caller's frames.
func (p *workerServer) listen(in *bufio.Reader) error {
	for {
		kind, body, err := frame.Read(in, nil, protocol.MaxCall+maxHeader+headroom)
		if err != nil {
			return err
		}
		switch kind {
		case KindCall:
			err = p.add(body)
		case KindMessage:
			p.message(body)
		case kindRecall:
			p.returnCalls(false)
		case kindUrge:
			err = p.handleUrge(body)
		case kindCancel:
			p.handleCancel()
		case kindReturnAck:
			err = p.handleAck()
		default:
			err = frame.ErrMalformed
		}
		if err != nil {
			return err
		}
	}
}

func (p *workerServer) add(call []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.unacked > 0 {
		return nil
	}
	if len(p.queue) >= maxPipelined {
		return errors.New("too many pipelined calls")
	}
	p.queue = append(p.queue, call)
	lifetime.Signal(p.wake)
	return nil
}

// returnCalls returns the calls that have not started to the caller.
func (p *workerServer) returnCalls(paused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = nil
	p.unacked++
	p.out.Post(kindReturn, returnedCalls{p.begun, paused}.encode())
}

// handleAck handles the caller's acknowledgment of returned calls.
func (p *workerServer) handleAck() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.unacked == 0 {
		return frame.ErrMalformed
	}
	p.unacked--
	return nil
}

// next removes and returns the next queued call, if any.
func (p *workerServer) next() ([]byte, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		return nil, false
	}
	call := p.queue[0]
	p.queue = p.queue[1:]
	p.begun++
	return call, true
}

// work starts the worker and feeds it calls whenever it holds a slot. It returns the reason for the
// worker's exit, or the error of ctx.
func (p *workerServer) work(ctx context.Context, from peer.ID, e *protocol.Engage, h Host) error {
	caller := scheduler.Caller{Peer: from, Session: e.Session, Urges: e.Urges, Family: e.Family, Depth: e.Depth}
	caller.InProcess = e.Program.Kind == protocol.Func
	slot := h.Slot(caller, e.Now)
	lease, err := h.Lease(from, e, slot)
	if err != nil {
		return err
	}
	if lease != nil {
		defer lease.Give() // after the program's processes are gone
		if _, err := p.acquire(ctx, slot, lease.Ask); err != nil {
			return err
		}
	}
	defer slot.Give()
	if _, err := p.acquire(ctx, slot, slot.Ask); err != nil {
		return err
	}
	program, err := h.Start(ctx, from, e, slot, p)
	if err != nil {
		return err
	}
	defer program.Close()
	p.started(program)
	for waited := true; ; {
		if waited {
			p.out.Post(kindReady, readsHeaders)
		}
		for {
			if more, err := p.runCalls(ctx, program, slot); err != nil {
				return err
			} else if !more {
				break
			}
			if lease != nil && lease.Wanted(false) {
				return errLeaseWanted
			}
		}
		slot.Give()
		if lease != nil && lease.Wanted(false) {
			return errLeaseWanted
		}
		if err := p.awaitCall(ctx, program, lease); err != nil {
			return err
		}
		if waited, err = p.acquire(ctx, slot, slot.Ask); err != nil {
			return err
		}
	}
}

// exitReason returns the reason why await returned false, which is nil after a timeout.
func exitReason(ctx context.Context, program Program) error {
	select {
	case <-program.Ended():
		return program.Close()
	default:
		return ctx.Err()
	}
}

// runCalls runs queued calls for about yieldInterval. It reports whether the worker should keep its slot,
// which it does if it was recently busy and no other work is waiting.
func (p *workerServer) runCalls(ctx context.Context, program Program, slot Slot) (more bool, err error) {
	began := time.Now()
	for time.Since(began) < yieldInterval {
		call, found := p.next()
		if !found {
			idle := time.NewTimer(slotIdle)
			called := p.await(ctx, program, idle.C)
			idle.Stop()
			if !called {
				return false, exitReason(ctx, program)
			}
			continue
		}
		reply, err := program.Call(call)
		if err != nil {
			return false, err
		}
		if err := p.reply(reply); err != nil {
			return false, err
		}
	}
	return !slot.Wanted(), nil
}

// reply sends a reply, which may need several frames.
func (p *workerServer) reply(reply []byte) error {
	for len(reply) > protocol.MaxCall {
		if err := p.out.Send(kindReplyPart, reply[:protocol.MaxCall]); err != nil {
			return err
		}
		reply = reply[protocol.MaxCall:]
	}
	return p.out.Send(KindReply, reply)
}

// await waits for a call. It returns false if ctx ends, the worker exits or idle fires first.
func (p *workerServer) await(ctx context.Context, program Program, idle <-chan time.Time) bool {
	for !p.hasCalls() {
		select {
		case <-p.wake:
		case <-idle:
			return false
		case <-program.Ended():
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (p *workerServer) hasCalls() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue) > 0
}

// acquire waits for a slot or a lease. If it is not free, acquire returns the queued calls so that
// another node can run them.
func (p *workerServer) acquire(ctx context.Context, slot Slot, ask func() (<-chan struct{}, error)) (waited bool, err error) {
	granted, err := ask()
	if err != nil {
		return false, err
	}
	select {
	case <-granted:
		return false, nil
	case <-ctx.Done():
		return false, ctx.Err()
	case <-time.After(slotWait):
	}
	p.returnCalls(true)
	if !p.awaitGrant(ctx, slot, granted) {
		return false, ctx.Err()
	}
	return true, nil
}

// started records the worker and delivers the messages that arrived early.
func (p *workerServer) started(program Program) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.early {
		program.Message(m)
	}
	p.program, p.early = program, nil
}

func (p *workerServer) message(body []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.program != nil:
		p.program.Message(body)
	case len(p.early) < maxPipelined:
		p.early = append(p.early, body)
	}
}

// Logged implements Observer. It drops the text if the send buffer is full.
func (p *workerServer) Logged(text []byte) { p.out.Offer(kindLog, text) }

// Messaged implements Observer.
func (p *workerServer) Messaged(body []byte) error { return p.out.Send(KindMessage, body) }

// Waits implements Observer.
func (p *workerServer) Waits() { p.out.Post(kindWaits) }
