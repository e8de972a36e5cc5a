package subprocess

import (
	"cmp"
	"context"
	"io"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/core/task/redact"
)

// RunInProcess is like Pool.Run, but calls handle on this goroutine instead of sending the task to a child. It is for
// tests in virtual time, which cannot wait for another process. It enforces no limits.
//
// The task has the directory dir. It has its output, its events and its stop, but handle must read r.In itself, and
// must not use Input, LastOutput, Mount, Listen or Exit.
func RunInProcess(ctx context.Context, r Run, plan Plan, dir string, handle func(*Task) Result) (Report, error) {
	var writeErr error // only handle writes
	log := stream.NewHeadTail(program.WithDefaults(r.Limits).Log)
	stderr := redact.NewWriter(io.MultiWriter(log, cmp.Or(r.Err, io.Discard)), r.Redact)
	t := newTaskInProcess(plan, Settings{Dir: dir, Env: r.Env, Redact: r.Redact})
	t.Stderr = stderr
	t.Stdout = stream.Sink(func(b []byte) error {
		if _, err := cmp.Or(r.Out, io.Discard).Write(b); err != nil {
			writeErr = err
			t.halt()
		}
		return nil
	})
	defer context.AfterFunc(ctx, t.halt)()

	began := time.Now()
	result := handle(t)
	_ = stderr.Flush() // a failing observer does not fail the task

	report := Report{
		Log: log.Bytes(), Took: time.Since(began),
		Commands: result.Commands, FailedCommands: result.FailedCommands, FailedStatus: result.FailedStatus, Reason: result.Reason,
	}
	switch {
	case lifetime.IsClosed(t.stop):
		return report, cmp.Or(writeErr, ctx.Err())
	case result.Kind != "":
		return report, &Error{Kind: result.Kind, Code: result.Code, Signal: result.Signal, Text: result.Text}
	}
	return report, nil
}

// newTaskInProcess returns a task whose events go straight to its plan.
func newTaskInProcess(plan Plan, settings Settings) *Task {
	stop := make(chan struct{})
	t := &Task{Settings: settings, returned: make(chan []byte, 1), stop: stop, halt: sync.OnceFunc(func() { close(stop) })}
	if plan.Flush != nil {
		*plan.Flush = func(context.Context) (program.Flushed, error) { // nothing buffers the output
			return program.Flushed{Whole: true, Direct: true}, nil
		}
	}

	var event []byte
	t.emit = func(kind frame.Kind, content []byte) {
		switch kind {
		case frameEventPart:
			event = append(event, content...)
		case frameEvent, frameCall:
			var reply []byte
			if plan.OnEvent != nil {
				reply = plan.OnEvent(append(event, content...))
			}
			event = nil
			if kind == frameCall {
				t.returned <- reply
			}
		}
	}
	return t
}
