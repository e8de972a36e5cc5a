// Package callworker makes a command the worker of a pool. The two exchange frames on its standard input and output.
package callworker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	native "github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// kindHello is the first frame that a command writes to its standard output. After that, it writes
// calls.KindReply and calls.KindMessage, and reads calls.KindCall and calls.KindMessage.
const kindHello frame.Kind = 'H'

// maxUnread limits the bytes of messages that a command has not read yet.
const maxUnread = 64 << 20

// forever is the timeout of a worker command, which runs until its caller stops it.
const forever = 10 * 365 * 24 * time.Hour

// maxStopped limits how long a command may stay stopped by a signal while its caller waits.
const maxStopped = 10 * time.Second

// exitGrace is how long an idle command may take to exit after its input is closed.
const exitGrace = time.Second

// command is a worker that exchanges frames on its standard input and output.
type command struct {
	worker   *subprocess.Worker
	stopOnce func() // stops the command; idempotent
	to       calls.Observer
	replies  chan []byte
	ready    atomic.Bool // the command has sent kindHello
	inCall   atomic.Bool // a reply is outstanding

	ended chan struct{} // closed when the command has been cleaned up and its frames are handled
	err   error         // the exit reason; valid once ended is closed

	mu       sync.Mutex // guards messages and unread
	messages [][]byte
	unread   int
	wake     chan struct{} // signaled when messages are queued
}

// Start starts a worker command and waits until it accepts calls. It returns an *calls.EndedError
// if the command exits first. The command is stopped when ctx ends. Start overrides the
// streams of r and its limits on time and output.
func Start(ctx context.Context, run subprocess.Runner, r subprocess.Run, to calls.Observer) (calls.Program, error) {
	r.Limits.Timeout = forever
	r.Limits.Output = math.MaxInt64 / 2
	if single, ok := r.Program.(native.Single); ok {
		single.MaxStopped = maxStopped
		r.Program = single
	}
	start := func(ctx context.Context, w subprocess.Run) (subprocess.Report, error) {
		r.In, r.Out, r.Err, r.Ended, r.Immediate = w.In, w.Out, w.Err, w.Ended, w.Immediate
		r.Mounted = w.Mounted
		return run(ctx, r)
	}
	c := &command{to: to, replies: make(chan []byte, 1), ended: make(chan struct{}), wake: make(chan struct{}, 1)}
	c.worker = subprocess.StartWorker(context.WithoutCancel(ctx), start, stream.Sink(func(text []byte) error {
		to.Logged(text)
		return nil
	}))
	go func() {
		defer close(c.ended)
		c.worker.Stop(c.listen())
		c.err = whyEnded(c.worker.Wait())
	}()
	go c.pump()
	c.stopOnce = sync.OnceFunc(c.end)
	context.AfterFunc(ctx, c.stopOnce)
	if _, err := c.awaitReply(); err != nil {
		return nil, err
	}
	return c, nil
}

// end stops the command because its caller is gone. An idle command gets a grace period.
func (c *command) end() {
	if !c.inCall.Load() && c.ready.Load() {
		c.worker.CloseInput()
		lifetime.Within(exitGrace, c.ended)
	}
	c.worker.Stop(nil)
}

func whyEnded(report subprocess.Report, err error) error {
	end := &calls.EndedError{Text: "the worker exited", Log: report.Log[max(0, len(report.Log)-protocol.MaxTail):]}
	var failed *subprocess.Error
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case errors.As(err, &failed) && failed.Memory > 0:
		end.Text, end.Status, end.Preempted, end.Memory = err.Error(), -int(syscall.SIGKILL), true, failed.Memory
	case errors.As(err, &failed) && failed.Kind == protocol.FailExit:
		end.Text, end.Status = err.Error(), failed.Code
	case errors.As(err, &failed) && failed.Signal > 0:
		end.Text, end.Status = err.Error(), -failed.Signal
	case err != nil:
		end.Text, end.Status = err.Error(), -int(syscall.SIGKILL)
	}
	return end
}

// Call implements calls.Program. A call that is answered never runs again, so its files must be saved by then.
func (c *command) Call(call []byte) ([]byte, error) {
	c.inCall.Store(true)
	_, _ = c.worker.Write(frame.Append(nil, calls.KindCall, call)) // fails only if the command has exited
	reply, err := c.awaitReply()
	if err != nil {
		return nil, err
	}
	if err := c.worker.SaveMounts(); err != nil {
		c.worker.Stop(err)
		<-c.ended
		return nil, c.err
	}
	return reply, nil
}

// awaitReply waits for kindHello or calls.KindReply.
func (c *command) awaitReply() ([]byte, error) {
	select {
	case reply := <-c.replies:
		return reply, nil
	case <-c.ended:
		select {
		case reply := <-c.replies: // it replied just before it exited
			return reply, nil
		default:
		}
		return nil, c.err
	}
}

var errUnread = fmt.Errorf("the worker has more than %d MiB of unread messages", maxUnread>>20)

// Message implements calls.Program. It never blocks, so that the node notices when the caller goes away.
func (c *command) Message(body []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unread += frame.HeaderSize + len(body); c.unread > maxUnread {
		c.worker.Stop(errUnread)
		return
	}
	c.messages = append(c.messages, body)
	lifetime.Signal(c.wake)
}

// pump forwards queued messages to the command's input.
func (c *command) pump() {
	for {
		select {
		case <-c.wake:
		case <-c.ended:
			return
		}
		c.mu.Lock()
		all := c.messages
		c.messages = nil
		c.mu.Unlock()
		for _, m := range all {
			if _, err := c.worker.Write(frame.Append(nil, calls.KindMessage, m)); err != nil {
				return
			}
			c.mu.Lock()
			c.unread -= frame.HeaderSize + len(m)
			c.mu.Unlock()
		}
	}
}

// Ended implements calls.Program.
func (c *command) Ended() <-chan struct{} { return c.ended }

// Close implements calls.Program.
func (c *command) Close() error {
	c.stopOnce()
	<-c.ended
	return c.err
}

var errUnexpectedOutput = errors.New("the worker wrote something other than a reply or message to standard output: " +
	"use standard error for other output")

// listen handles the command's frames until it has exited or must be stopped, and returns the reason.
func (c *command) listen() error {
	for {
		header, _ := c.worker.Out.Peek(frame.HeaderSize) // stays valid if Read rejects it
		kind, body, err := frame.Read(c.worker.Out, nil, protocol.MaxCall)
		switch {
		case errors.Is(err, frame.ErrMalformed):
			err = fmt.Errorf("%w (it begins with %q)", errUnexpectedOutput, bytes.ToValidUTF8(header, []byte("?")))
		case err != nil:
		case kind == kindHello && !c.ready.Swap(true):
			c.replies <- nil
		case kind == calls.KindReply && c.inCall.Swap(false):
			c.replies <- body // never blocks, because only one reply is outstanding
		case kind == calls.KindMessage && c.ready.Load():
			err = c.to.Messaged(body)
		default:
			err = errUnexpectedOutput
		}
		if err != nil {
			return err
		}
	}
}
