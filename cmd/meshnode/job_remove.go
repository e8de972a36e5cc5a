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
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

func newJobRemove(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "rm JOB...",
		Short: "Remove ended jobs and free their space",
		Long: `Remove ended jobs and free their space.

A job's result, logs and inputs become garbage on all nodes, unless a path, a pin or another
job needs them. Garbage is collected automatically, or at once by meshnode gc --all.

The job's submitter and any admin may remove it. Cancel a running job first. If one job
cannot be removed, the others still are, and the exit status is 1.`,
		Example: "meshnode job rm train\nmeshnode job rm train train-retry1 && meshnode gc --all",
		Args:    atLeast(1, "one or more jobs"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			all, unconfirmed := []node.RemovedJob{}, 0
			var failed error
			for _, text := range args {
				removed, err := removeJob(cmd.Context(), a, c, text)
				if cmd.Context().Err() != nil {
					return context.Cause(cmd.Context())
				}
				if err != nil {
					advice.PrintError(os.Stderr, a.Home, failed) // the last error is returned
					failed = err
					continue
				}
				all, unconfirmed = append(all, removed), max(unconfirmed, removed.Unconfirmed)
			}
			if asJSON {
				return errors.Join(failed, render.JSON(cmd.OutOrStdout(), all))
			}
			if len(all) > 0 {
				fmt.Fprintf(os.Stderr, "removed %s\n", render.Count(len(all), "job"))
				fmt.Fprintf(os.Stderr, "each node frees the space by itself, or at once with: %s gc --all\n", a.Command())
			}
			if unconfirmed > 0 {
				fmt.Fprintf(os.Stderr, "%s did not confirm; a node that is offline or runs an older release frees its copies when it is back or updated\n", render.Count(unconfirmed, "node"))
			}
			return failed
		}),
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

func removeJob(ctx context.Context, a *app, c *localapi.Client, text string) (node.RemovedJob, error) {
	job, err := resolve.Job(ctx, c, text)
	if err != nil {
		return node.RemovedJob{}, clierr.WithHint(err, "list the jobs with: "+a.Command()+" job ls")
	}
	removed, err := route.RemoveJob.Call(ctx, c, job)
	if errors.Is(err, node.ErrNotFinished) {
		err = clierr.Reword(err, fmt.Sprintf("job %s has not ended, so it cannot be removed", job))
		err = clierr.WithHint(err, "cancel it first with: "+a.Command()+" job cancel "+job.String())
	}
	return removed, err
}
