package calls

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/frame"
	"github.com/meshnode/meshnode/protocol"
)

// Runner runs commands. It is implemented by subprocess.Pool.
type Runner interface {
	Run(ctx context.Context, r subprocess.Run) (subprocess.Report, error)
}

// kindHello is the first frame that a command writes to its standard output. After that, it writes
// kindReply and kindMessage, and reads kindCall and kindMessage.
const kindHello frame.Kind = 'H'

// lengthSize is the size of a frame's length.
const lengthSize = frame.HeaderSize - 1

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
	cancel   context.CancelCauseFunc
	stopOnce func() // stops the command; idempotent
	to       Observer
	input    chan []byte // frames
	replies  chan []byte
	ready    atomic.Bool // the command has sent kindHello
	inCall   atomic.Bool // a reply is outstanding
	reading  input
	writing  output

	over   chan struct{} // closed to end the command's input
	exited chan struct{} // closed when the command has exited
	ended  chan struct{} // closed when the command has been cleaned up
	err    error         // the exit reason; valid once ended is closed

	mu       sync.Mutex // guards messages and unread
	messages [][]byte
	unread   int
	wake     chan struct{} // signaled when messages are queued
}

// StartCommand starts a worker command and waits until it accepts calls. It returns an *EndedError
// if the command exits first. The command is stopped when ctx ends. StartCommand overrides the
// streams of r and its limits on time and output.
func StartCommand(ctx context.Context, g Runner, r subprocess.Run, to Observer) (Program, error) {
	run, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	c := &command{
		over: make(chan struct{}), cancel: cancel, to: to, input: make(chan []byte), replies: make(chan []byte, 1), exited: make(chan struct{}), ended: make(chan struct{}),
		wake: make(chan struct{}, 1),
	}
	c.reading.c, c.writing.c = c, c
	r.In, r.Out, r.Err = &c.reading, &c.writing, logWriter{to}
	r.Ended = sync.OnceFunc(func() { close(c.exited) })
	r.Limits.Timeout, r.Limits.Output = forever, math.MaxInt64/2
	r.Program.Stopped = maxStopped
	go func() {
		defer close(c.ended)
		report, err := g.Run(run, r)
		c.err = whyEnded(run, report, err)
	}()
	go c.pump()
	c.stopOnce = sync.OnceFunc(c.end)
	context.AfterFunc(ctx, c.stopOnce)
	select {
	case <-c.replies:
		return c, nil
	case <-c.ended:
		c.cancel(nil)
		return nil, c.err
	}
}

// end stops the command because its caller is gone. An idle command gets a grace period.
func (c *command) end() {
	close(c.over)
	if c.inCall.Load() || !c.ready.Load() {
		c.cancel(nil)
		return
	}
	late := time.AfterFunc(exitGrace, func() { c.cancel(nil) })
	<-c.ended
	late.Stop()
}

// logWriter forwards a command's standard error.
type logWriter struct{ to Observer }

func (l logWriter) Write(b []byte) (int, error) {
	l.to.Logged(b)
	return len(b), nil
}

func whyEnded(ctx context.Context, report subprocess.Report, err error) error {
	end := &EndedError{Text: "the worker exited", Log: report.Log[max(0, len(report.Log)-protocol.MaxTail):]}
	var failed *subprocess.Error
	switch {
	case errors.Is(context.Cause(ctx), errUnread):
		end.Text, end.Status = errUnread.Error(), -int(syscall.SIGKILL)
	case ctx.Err() != nil:
		return ctx.Err()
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

// Call implements Program.
func (c *command) Call(call []byte) ([]byte, error) {
	c.inCall.Store(true)
	select {
	case c.input <- frame.Append(nil, kindCall, call):
	case <-c.ended:
		return nil, c.err
	}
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

// Message implements Program. It never blocks, so that the node notices when the caller goes away.
func (c *command) Message(body []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unread += len(body); c.unread > maxUnread {
		c.cancel(errUnread)
		return
	}
	c.messages = append(c.messages, body)
	select {
	case c.wake <- struct{}{}:
	default:
	}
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
			select {
			case c.input <- frame.Append(nil, kindMessage, m):
			case <-c.ended:
				return
			}
			c.mu.Lock()
			c.unread -= len(m)
			c.mu.Unlock()
		}
	}
}

// Ended implements Program.
func (c *command) Ended() <-chan struct{} { return c.ended }

// Close implements Program.
func (c *command) Close() error {
	c.stopOnce()
	<-c.ended
	c.cancel(nil)
	return c.err
}

// input is a command's standard input.
type input struct {
	c    *command
	rest []byte // unread part of the current frame
}

func (in *input) Read(b []byte) (int, error) {
	if len(in.rest) == 0 {
		select {
		case in.rest = <-in.c.input:
		case <-in.c.over:
			return 0, io.EOF
		case <-in.c.exited:
			return 0, io.EOF
		}
	}
	n := copy(b, in.rest)
	in.rest = in.rest[n:]
	return n, nil
}

// output parses a command's standard output.
type output struct {
	c       *command
	started bool
	frame   []byte // the incomplete frame
}

var errUnexpectedOutput = errors.New("the worker wrote something other than a reply or message to standard output: use standard error for other output")

func (out *output) Write(b []byte) (int, error) {
	n := len(b)
	for len(b) > 0 {
		want := lengthSize + 1
		if len(out.frame) >= want {
			size := int64(binary.BigEndian.Uint32(out.frame))
			if size < 1 || size > protocol.MaxCall+1 {
				return 0, fmt.Errorf("%w (it begins with %q)", errUnexpectedOutput, bytes.ToValidUTF8(out.frame, []byte("?")))
			}
			want = lengthSize + int(size)
		}
		take := min(want-len(out.frame), len(b))
		out.frame = append(out.frame, b[:take]...)
		b = b[take:]
		if len(out.frame) > lengthSize && len(out.frame)-lengthSize == int(binary.BigEndian.Uint32(out.frame)) {
			if err := out.handleFrame(frame.Kind(out.frame[lengthSize]), out.frame[lengthSize+1:]); err != nil {
				return 0, err
			}
			out.frame = nil
		}
	}
	return n, nil
}

// handleFrame handles one frame from the command.
func (out *output) handleFrame(kind frame.Kind, body []byte) error {
	switch {
	case kind == kindHello && !out.started:
		out.started = true
		out.c.ready.Store(true)
		out.c.replies <- nil
	case kind == kindReply && out.started && out.c.inCall.Swap(false):
		out.c.replies <- body // never blocks, because only one reply is outstanding
	case kind == kindMessage && out.started:
		return out.c.to.Messaged(body)
	default:
		return errUnexpectedOutput
	}
	return nil
}
