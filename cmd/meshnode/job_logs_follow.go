package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// followLogs streams the standard error of a job's tasks until the job ends. It prints a heading
// whenever the task changes.
func followLogs(ctx context.Context, c *localapi.Client, job protocol.CID, p logPrinter) error {
	last := ""
	st, err := c.FollowLogs(ctx, job, func(part node.LogPart) error {
		switch {
		case !p.wants(part.Task, part.Stage):
			return nil
		case p.json:
			return render.JSONLine(p.w, part)
		}
		head := fmt.Sprintf("== task %s (%s) on %s", part.Task, render.Printable(part.Stage), p.names.Of(part.Worker))
		by := head
		if part.Ended && part.Failed != "" {
			head += ", failed: " + render.Printable(part.Failed)
		}
		if head != last && (part.Text != "" || part.Failed != "") {
			if _, err := fmt.Fprintln(p.w, head); err != nil {
				return err
			}
			last = by
		}
		return p.text(part.Text)
	})
	if errors.As(err, new(*clierr.SignalError)) || errors.As(context.Cause(ctx), new(*clierr.SignalError)) {
		return clierr.WithHint(err, "the job is still running; cancel it with: meshnode job cancel "+job.String())
	}
	if err == nil {
		fmt.Fprintf(p.note, "the job has ended: %s\n", render.JobState(st))
	}
	return err
}
