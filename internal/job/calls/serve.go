package calls

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// maxAhead bounds the calls that one program has ahead of it, and so those that
	// come before its node has said that it takes none.
	maxAhead = 64
	// slotIdle is how long a program keeps its slot without a call: longer than it takes
	// a caller on another machine to send the next.
	slotIdle = 20 * time.Millisecond
	// atOnce is how long a free slot takes to be given. Calls for which there is none are
	// given back: another node may have one.
	atOnce = 2 * time.Millisecond
	// lookEvery is how often a program that has calls asks whether others want its slot.
	lookEvery = 20 * time.Millisecond
)

// Host is a node, to what answers calls there.
type Host interface {
	// Slot is a slot to ask for.
	Slot(c scheduler.Caller, now bool) Slot
	// Start runs a program for a peer and returns when it takes calls. It ends with ctx.
	// The slot is the one that it has.
	Start(ctx context.Context, from peer.ID, e *protocol.Engage, s Slot, to Audience) (Program, error)
}

// Slot is one of a node's slots, or none yet. It has one user.
type Slot interface {
	// Ask asks for it; granted is closed when it is there.
	Ask() (granted <-chan struct{}, err error)
	// Wanted reports whether it should be given back, since others wait.
	Wanted() bool
	// Give gives it back, or asks for it no more.
	Give()
}

// Audience hears what a program says besides its replies.
type Audience interface {
	Logged(text []byte)
	Messaged(body []byte) error
}

// Program answers calls, one after another.
type Program interface {
	// Message tells it something, also while it answers a call.
	Message(body []byte)
	// Call has the program answer a call. When it fails, the program has ended.
	Call(call []byte) (reply []byte, err error)
	// Ended is closed when the program has ended.
	Ended() <-chan struct{}
	// Close ends the program, waits for that, and returns why it had ended before.
	Close() error
}

// RefusedError is what a Host fails with that will not run a program, whoever asks again.
type RefusedError struct{ Text string }

func (e *RefusedError) Error() string { return e.Text }

// EndedError says that a program has ended, and what it said last.
type EndedError struct {
	Text   string
	Log    []byte // at most protocol.MaxTail
	Status int    // with which it exited, or less 0 the signal that ended it
}

func (e *EndedError) Error() string { return e.Text }

// Serve has a program answer the calls that come on a stream, until the caller ends it, or
// is gone: then ctx is to end, too, or reading to fail. It returns when nothing of it runs
// any more.
func Serve(ctx context.Context, stream io.ReadWriter, from peer.ID, h Host) error {
	in := bufio.NewReaderSize(stream, readSize)
	kind, body, err := ReadFrame(in)
	if err != nil {
		return err
	}
	if kind != kindEngage {
		return errFrame
	}
	e, err := protocol.DecodeEngage(body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := &post{out: NewOutbox(), wake: make(chan struct{}, 1)}
	var others sync.WaitGroup
	defer others.Wait()
	defer p.out.Close()
	others.Go(func() {
		if p.out.Run(stream) != nil {
			cancel()
		}
	})
	heard := make(chan error, 1)
	go func() { // ends when the stream does, which whoever called Serve closes then
		heard <- p.listen(in)
		cancel()
	}()
	err = p.work(ctx, from, e, h)
	if ctx.Err() != nil { // nobody wants to know
		select {
		case err := <-heard:
			return err
		default:
			return ctx.Err()
		}
	}
	p.out.Post(kindDisengage, protocol.Encode(farewell(err)))
	p.out.Flush()
	return nil
}

// farewell is what a caller is told of the end of a program.
func farewell(err error) protocol.Disengaged {
	d := protocol.Disengaged{Text: protocol.Cut(err.Error(), protocol.MaxText)}
	var refused *RefusedError
	var ended *EndedError
	d.Refused = errors.As(err, &refused)
	if errors.As(err, &ended) {
		d.Log, d.Status = ended.Log[max(0, len(ended.Log)-protocol.MaxTail):], ended.Status
	}
	return d
}

// post is where one program answers the calls of one stream.
type post struct {
	out  *Outbox
	wake chan struct{} // holds a token when calls have come

	mu    sync.Mutex // guards all below
	queue [][]byte   // calls that have not begun
	begun uint64     // calls that have
	// program is there once it has started; messages that came before are for it too.
	program Program
	early   [][]byte
	// deaf is how often calls have been given back of which the caller has not read yet:
	// what comes meanwhile was sent before, and is its own again.
	deaf int
}

// listen takes what the caller says.
func (p *post) listen(in *bufio.Reader) error {
	for {
		kind, body, err := ReadFrame(in)
		if err != nil {
			return err
		}
		switch kind {
		case kindCall:
			err = p.add(body)
		case kindMessage:
			p.message(body)
		case kindTake:
			p.giveBack(false)
		case kindTaken:
			err = p.taken()
		default:
			err = errFrame
		}
		if err != nil {
			return err
		}
	}
}

func (p *post) add(call []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.deaf > 0 {
		return nil
	}
	if len(p.queue) >= maxAhead {
		return errors.New("too many calls ahead")
	}
	p.queue = append(p.queue, call)
	select {
	case p.wake <- struct{}{}:
	default:
	}
	return nil
}

// giveBack gives the caller back what has not begun.
func (p *post) giveBack(paused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = nil
	p.deaf++
	p.out.Post(kindBack, back{p.begun, paused}.encode())
}

// taken notes that the caller has read that calls are its own again.
func (p *post) taken() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.deaf == 0 {
		return errFrame
	}
	p.deaf--
	return nil
}

// next is the call whose turn it is, if there is one.
func (p *post) next() ([]byte, bool) {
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

// work runs the program, and has it answer calls while it has a slot. It returns why the
// program has ended, or the error of ctx.
func (p *post) work(ctx context.Context, from peer.ID, e *protocol.Engage, h Host) error {
	slot := h.Slot(scheduler.Caller{Peer: from, Session: e.Session}, e.Now)
	defer slot.Give()
	if _, err := p.obtain(ctx, slot); err != nil {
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
			p.out.Post(kindReady)
		}
		for {
			if more, err := p.answer(ctx, program, slot); err != nil {
				return err
			} else if !more {
				break
			}
		}
		slot.Give()
		if !p.await(ctx, program, nil) {
			return ended(ctx, program)
		}
		if waited, err = p.obtain(ctx, slot); err != nil {
			return err
		}
	}
}

// ended is why await has not waited for calls, nil when its time was over.
func ended(ctx context.Context, program Program) error {
	select {
	case <-program.Ended():
		return program.Close()
	default:
		return ctx.Err()
	}
}

// answer answers the calls that have come, and reports whether the program is to keep its
// slot: others do not want it, and there was a call a moment ago.
func (p *post) answer(ctx context.Context, program Program, slot Slot) (more bool, err error) {
	began := time.Now()
	for time.Since(began) < lookEvery {
		call, found := p.next()
		if !found {
			idle := time.NewTimer(slotIdle)
			called := p.await(ctx, program, idle.C)
			idle.Stop()
			if !called {
				return false, ended(ctx, program)
			}
			continue
		}
		reply, err := program.Call(call)
		if err != nil {
			return false, err
		}
		if err := p.out.Send(kindReply, reply); err != nil {
			return false, err
		}
	}
	return !slot.Wanted(), nil
}

// await waits for calls. It reports false when ctx, the program or the time has ended first.
func (p *post) await(ctx context.Context, program Program, idle <-chan time.Time) bool {
	for !p.called() {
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

func (p *post) called() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue) > 0
}

// obtain waits for a slot, and gives calls back where that takes time: another node may
// have one.
func (p *post) obtain(ctx context.Context, slot Slot) (waited bool, err error) {
	granted, err := slot.Ask()
	if err != nil {
		return false, err
	}
	soon := time.NewTimer(atOnce)
	defer soon.Stop()
	select {
	case <-granted:
		return false, nil
	case <-ctx.Done():
		return false, ctx.Err()
	case <-soon.C:
	}
	p.giveBack(true)
	select {
	case <-granted:
		return true, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// started hands a program what came for it.
func (p *post) started(program Program) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.early {
		program.Message(m)
	}
	p.program, p.early = program, nil
}

func (p *post) message(body []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.program != nil:
		p.program.Message(body)
	case len(p.early) < maxAhead:
		p.early = append(p.early, body)
	}
}

// Logged implements Audience. It leaves out what would have to wait.
func (p *post) Logged(text []byte) { p.out.Offer(kindLog, text) }

// Messaged implements Audience.
func (p *post) Messaged(body []byte) error { return p.out.Send(kindMessage, body) }
