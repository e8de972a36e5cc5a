// Package direct runs shell commands on a chosen node at once, outside any job. It serves
// "meshnode each --onall", whose commands must not wait behind a node's long tasks.
//
// The commands travel in a call session with a single worker (see api.CallSpec.Commands), which
// supplies admission, flow control and failure detection. [Send] turns a command into calls, and a
// [Worker] runs it. The command's report returns in the worker's messages, before the reply to the
// last call. A command is never sent twice, so it starts at most once.
//
// A Worker handles one call at a time. It is not safe for concurrent use.
package direct

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/commands/jobslot"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Fallback is the session's command. Only earlier releases run it, because they ignore the field
// that selects a Worker. Status 69 tells the session not to try again.
const Fallback = "echo 'it runs an earlier release; update it' >&2; exit 69"

// chunkSize is the amount of a command's files and input in one call.
const chunkSize = 1 << 20

// Options are the settings of a command that a job would keep in its manifest.
type Options struct {
	Env      []string `cbor:"1,keyasint,omitempty"`
	Memory   int64    `cbor:"2,keyasint,omitempty"` // bytes; the default and maximum is the node's
	JobSlots bool     `cbor:"3,keyasint,omitempty"` // see protocol.Policy
}

// chunk is the payload of a call.
type chunk struct {
	Options Options `cbor:"1,keyasint"` // set in a command's first chunk
	Data    []byte  `cbor:"2,keyasint"`
	Last    bool    `cbor:"3,keyasint,omitempty"`
}

// Send passes a command to call in chunks. The reader r yields the encoded shellcmd.Command, its
// files and its input. Send returns when the command has exited.
func Send(r io.Reader, o Options, call func([]byte) error) error {
	buf := make([]byte, chunkSize)
	for c := (chunk{Options: o}); ; c = (chunk{}) {
		n, err := io.ReadFull(r, buf)
		if c.Last = errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF); err != nil && !c.Last {
			return fmt.Errorf("reading the command: %w", err)
		}
		c.Data = buf[:n]
		if err := call(protocol.Encode(c)); err != nil || c.Last {
			return err
		}
	}
}

// Config holds the dependencies of a Worker. Every field is required.
type Config struct {
	Runner subprocess.Runner
	// Base is the run that an ordinary worker of the session would get. Commands inherit its files,
	// environment and restrictions.
	Base     subprocess.Run
	Release  func() // called when the files are no longer needed
	JobSlots *jobslot.Table
	Observer calls.Observer
}

// Worker runs the commands of one session. It implements calls.Program.
type Worker struct {
	cfg     Config
	ctx     context.Context // of the session, because the methods of a calls.Program take none
	cancel  context.CancelFunc
	release func()
	command *subprocess.Worker // nil between commands
}

// NewWorker returns a Worker whose commands are killed when ctx is done.
func NewWorker(ctx context.Context, cfg Config) *Worker {
	w := &Worker{cfg: cfg, release: sync.OnceFunc(cfg.Release)}
	w.ctx, w.cancel = context.WithCancel(ctx)
	return w
}

// Call implements calls.Program. A failed command is an ordinary report, so an error means that
// the node could not run it.
func (w *Worker) Call(call []byte) ([]byte, error) {
	var c chunk
	if err := protocol.Decode(call, &c); err != nil {
		return nil, fmt.Errorf("decoding a command: %w", err)
	}
	if w.command == nil {
		w.command = subprocess.StartWorker(w.ctx, func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
			return w.run(ctx, c.Options, r)
		}, nil)
	}
	_, unread := w.command.Write(c.Data)
	if unread == nil && !c.Last {
		return nil, nil
	}
	w.command.CloseInput()
	_, err := w.command.Wait()
	w.command = nil
	if err != nil || c.Last {
		return nil, err
	}
	return nil, errors.New("the command exited before all of its input had arrived")
}

// run runs one command with the input of r.
func (w *Worker) run(ctx context.Context, o Options, r subprocess.Run) (subprocess.Report, error) {
	request := jobslot.Request{Group: fmt.Sprintf("%p", w)}
	if o.JobSlots {
		request.Group = ""
	}
	slot, release, err := w.cfg.JobSlots.Take(ctx, request)
	if err != nil {
		return subprocess.Report{}, err
	}
	defer release()
	run := w.cfg.Base
	setup, _ := command.SetupOf(run.Program)
	setup.Linger = command.LingerEach
	run.Program = command.Batch{Setup: setup}
	run.Env = slices.Concat(run.Env, o.Env, []string{slot})
	run.In, run.Ended, run.Immediate = r.In, r.Ended, r.Immediate
	run.Out = stream.Sink(w.cfg.Observer.Messaged)                            // blocks while the caller is not reading
	run.Limits.Output, run.Limits.Timeout = math.MaxInt64/2, protocol.MaxLife // the command has its own
	if o.Memory > 0 {
		run.Limits.Memory, run.Limits.Elastic = min(run.Limits.Memory, o.Memory), false
	}
	return w.cfg.Runner(ctx, run)
}

// Message implements calls.Program. Commands receive no messages.
func (w *Worker) Message([]byte) {}

// Ended implements calls.Program. A Worker never exits before its session ends.
func (w *Worker) Ended() <-chan struct{} { return nil }

// Close implements calls.Program.
func (w *Worker) Close() error {
	w.cancel()
	if w.command != nil {
		<-w.command.Exited()
	}
	w.release()
	return w.ctx.Err()
}
