package batch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// cancelTimeout bounds the cancellation of a shell that the user has not entered.
const cancelTimeout = 10 * time.Second

// forwardPort forwards the job's port, if it has one, from the start of its script until stop is called. A
// failure only causes a warning, because the job goes on. If the script has ended, stop lets clients read
// the rest of their data first.
func forwardPort(ctx context.Context, c *localapi.Client, s submitted, stderr io.Writer) (stop func()) {
	id, note := s.id, enter.Notes(stderr)
	if s.job.Spec.Access.Port == 0 {
		return func() {}
	}
	if len(s.indexes()) > 1 {
		note(fmt.Sprintf("reach the port of one task with: meshnode forward %s --task INDEX", id))
		return func() {}
	}
	drained := make(chan struct{})
	abort := lifetime.Start(ctx, func(ctx context.Context) {
		defer close(drained)
		ref := api.TaskRef{Job: id.String()}
		_, err := c.FindTask(ctx, ref, nil) // the caller says why the job waits
		var forward *enter.Forward
		if err == nil {
			forward, err = enter.Listen(ctx, c, ref, enter.Ports{}, note)
		}
		if err == nil {
			note(forward.String())
			err = forward.Run(ctx)
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, api.ErrEnded) {
			note(fmt.Sprintf("warning: the port is not forwarded: %v; try: meshnode forward %s", err, id))
		}
	})
	return func() {
		if hasEnded(ctx, c, api.RunningTask{Job: id}) {
			lifetime.Rest(ctx, enter.DrainTimeout, drained)
		}
		abort()
	}
}

// attend connects the terminal to the shell of a new job. When that has ended, it writes the files that it returns.
func attend(ctx context.Context, c *localapi.Client, s submitted, stdout, stderr io.Writer) error {
	id, note := s.id, enter.Notes(stderr)
	note(fmt.Sprintf("submitted job %s", id))
	defer forwardPort(ctx, c, s, stderr)()
	var session *enter.Session
	task, err := enter.Find(ctx, c, api.TaskRef{Job: id.String()}, note)
	if err == nil {
		note(fmt.Sprintf("the shell runs on %s; exit ends it, and Enter ~ . leaves it running", task.NodeName))
		session, err = enter.Open(ctx, c, task, enter.Request{Terminal: true, Opens: true, Stdin: os.Stdin, Stdout: stdout, Stderr: stderr})
	}
	switch {
	case errors.Is(err, api.ErrEnded): // its report says why
	case err != nil:
		return abandon(ctx, c, id, err)
	default:
		status, err := session.Run(ctx)                               // the report has the exit status too
		if status == enter.StatusFailure && !hasEnded(ctx, c, task) { // another visitor has taken it over
			note("waiting for the shell to end, to fetch its files; Ctrl-C stops waiting")
		}
		endedWithTask := errors.Is(err, enter.ErrLost) && enter.WhyEnded(ctx, c, task) != nil
		if err != nil && !endedWithTask {
			return enter.Kept(err, id)
		}
	}
	return wait(ctx, c, s, stdout, stderr)
}

// hasEnded reports whether a task is known to have ended.
func hasEnded(ctx context.Context, c *localapi.Client, task api.RunningTask) bool {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	_, err := c.FindTask(ctx, task.Ref(), nil)
	return errors.Is(err, api.ErrEnded)
}

// abandon cancels the job of a shell that could not be entered because of err.
func abandon(ctx context.Context, c *localapi.Client, id protocol.CID, err error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelTimeout)
	defer cancel()
	if failed := c.Cancel(ctx, id); failed != nil && !errors.Is(failed, api.ErrEnded) {
		return cause.WithHint(err, fmt.Sprintf("the job could not be cancelled (%v); try: meshnode job cancel %s", failed, id))
	}
	return cause.WithHint(err, "the shell's job was cancelled")
}
