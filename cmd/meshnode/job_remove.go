package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/advice"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

func newJobRemove(a *app) *cobra.Command {
	return a.define(command{
		use:   "rm JOB...",
		short: "Remove ended jobs and free their space",
		details: `A job's result, logs and inputs become garbage on all nodes, unless a path, a pin or another
job needs them. Garbage is collected automatically, or at once by meshnode gc --all.

The job's submitter and any admin may remove it. Cancel a running job first. If one job
cannot be removed, the others still are, and the exit status is 1.`,
		example: "meshnode job rm train\nmeshnode job rm train train-retry1 && meshnode gc --all",
		args:    atLeast(1, "one or more jobs"),
		json:    true,
		onNode: func(x *invocation) error {
			all, unconfirmed := []node.RemovedJob{}, 0
			var failed error
			for _, text := range x.args {
				removed, err := removeJob(x, text)
				if x.ctx.Err() != nil {
					return context.Cause(x.ctx)
				}
				if err != nil {
					advice.PrintError(os.Stderr, x.Home, failed) // the last error is returned
					failed = err
					continue
				}
				all, unconfirmed = append(all, removed), max(unconfirmed, removed.Unconfirmed)
			}
			if x.json {
				return errors.Join(failed, render.JSON(x.out, all))
			}
			if len(all) > 0 {
				fmt.Fprintf(os.Stderr, "removed %s\n", render.Count(len(all), "job"))
				fmt.Fprintf(os.Stderr, "each node frees the space by itself, or at once with: %s gc --all\n", x.Command())
			}
			if unconfirmed > 0 {
				fmt.Fprintf(os.Stderr, "%s did not confirm; a node that is offline or runs an older release frees its copies when it is back or updated\n", render.Count(unconfirmed, "node"))
			}
			return failed
		},
	})
}

func removeJob(x *invocation, text string) (node.RemovedJob, error) {
	job, err := x.job(text)
	if err != nil {
		return node.RemovedJob{}, err
	}
	removed, err := route.RemoveJob.Call(x.ctx, x.node, job)
	if errors.Is(err, node.ErrNotFinished) {
		err = clierr.Reword(err, fmt.Sprintf("job %s has not ended, so it cannot be removed", job))
		err = clierr.WithHint(err, "cancel it first with: "+x.Command()+" job cancel "+job.String())
	}
	return removed, err
}
