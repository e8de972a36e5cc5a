package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/gofunc"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

var errOutput = errors.New("output limit")

// launchFunc is the Launcher of registered Go functions.
func launchFunc(ctx context.Context, l *Launch) ([]byte, error) {
	t, p := l.t, l.Program
	f, ok := t.r.cfg.Funcs[p.Func]
	if !ok {
		return nil, &program.Error{Kind: protocol.FailLoad, Text: fmt.Sprintf("the function %q is not registered on this node", p.Func)}
	}
	if t.w.GivenUp != "" {
		return nil, t.giveUpItem(l.Out)
	}
	ctx = withInvocation(ctx, &Invocation{
		Args: p.Args, Index: t.w.Task.Index, Tasks: t.stage.Tasks, Streams: l.Streams, t: t, generates: t.generates(p),
	})
	lender := scope.NewLender(t.w.lend)
	defer lender.Close()
	f = t.redacted(t.scoped(p.Func, lender, f))
	return runFunc(ctx, &t.r.abandoned, p.Func, f, t.w.Manifest.Limits, t.stderrWriter(), l.Streams[0], l.Out)
}

// scoped returns a function that calls f with the task's scope in its context.
func (t *running) scoped(name string, lender *scope.Lender, f Func) Func {
	m := t.w.Manifest
	s := scope.Scope{Name: name, Job: t.w.Job, Attempt: t.attempt, Lender: lender, Tally: t.r.Tally(name), Abandoned: &t.r.abandoned}
	s.Held = scope.Hold(nil, t.r.cfg.Node, m.Require) // the submitter of a job need not be waiting for it
	if m.Policy.Queue == protocol.ByPriority {
		s.Priority = m.Policy.Priority
	}
	if m.CallsEachItem() {
		s.Item = new(t.w.Task.Index)
	}
	if t.w.Observer != nil {
		s.Report = t.w.Observer.Report
	}
	return func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		var mu sync.Mutex // the function may make several loggers
		s.Log = stream.Func(func(p []byte) (int, error) {
			mu.Lock()
			defer mu.Unlock()
			return log.Write(p)
		})
		ctx, end := scope.With(ctx, s, m.Origin)
		defer end()
		return f(ctx, in, out, log)
	}
}

func (w *Work) lend(waits bool) {
	if w.Lend != nil {
		w.Lend(w.Task, waits)
	}
}

// runFunc runs an in-process function as a program and returns its log. It reports failures in the
// same form as a subprocess.
func runFunc(ctx context.Context, strays *gofunc.Caller, name string, f Func, limits protocol.Limits,
	listener io.Writer, in io.Reader, out io.Writer) ([]byte, error) {
	limits = program.WithDefaults(limits)
	timed, cancel := context.WithTimeout(ctx, limits.Timeout)
	defer cancel()
	log, printed := stream.NewHeadTail(limits.Log), int64(0)
	limited := func(p []byte) (int, error) {
		if printed += int64(len(p)); printed > limits.Output {
			return 0, errOutput
		}
		return out.Write(p)
	}
	err := strays.Call(timed, name, f, stream.UntilDone(timed, in.Read), stream.UntilDone(timed, limited), io.MultiWriter(log, listener))
	switch {
	case printed > limits.Output:
		err = &program.Error{Kind: protocol.FailOutput, Text: fmt.Sprintf("printed more than its limit of %d bytes", limits.Output)}
	case err == nil:
	case ctx.Err() == nil && timed.Err() != nil:
		err = &program.Error{Kind: protocol.FailTime, Text: fmt.Sprintf("ran longer than its limit of %s", limits.Timeout)}
	default:
		var panicked *program.Error
		var failed *Failed // such as a lost side input, which is not the function's fault
		if !errors.As(err, &panicked) && !errors.As(err, &failed) {
			exit := &program.Error{Kind: protocol.FailExit, Code: 1, Text: "returned an error: " + err.Error()}
			if errors.Is(err, ErrPermanent) {
				return log.Bytes(), cause.Mark(cause.Mark(exit, errReturned), ErrPermanent)
			}
			err = cause.Mark(exit, classifyReturned(err))
		}
	}
	return log.Bytes(), err
}
