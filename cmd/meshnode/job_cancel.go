package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/jobname"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newJobCancel(a *app) *cobra.Command {
	var task string
	change := &jobChange{verb: "cancel"}
	cmd := a.define(command{
		use:   "cancel [JOB...]",
		short: "Cancel jobs, or one task",
		details: `The job's submitter and any admin may cancel it. A job that has already ended is not
affected. The finished tasks of an array stay available to job result --partial and job
retry, and job result --files fetches what a stopped script had written. If one job
cannot be cancelled, the others still are, and the exit status is 1.

Instead of JOB, --mine, --state and --name select among your own open jobs, as in job ls.
They are listed, and you must confirm on a terminal or give --yes. Another member's job
needs MEMBER/NAME or its ID.`,
		example: `meshnode job cancel JOB
meshnode job cancel train evaluate
meshnode job cancel sweep --task 17
meshnode job cancel --name 'sweep-*' --state waiting`,
		args: change.checkArgs,
		json: true,
		check: func(x *invocation) error {
			if x.changed("task") && len(x.args) == 0 {
				return errors.New("--task needs a job, and cannot be combined with --mine, --state or --name")
			}
			return change.check(x)
		},
		onNode: func(x *invocation) error {
			cancelled := []route.SubmitReply{}
			failed := change.apply(x, func(text string, job protocol.CID) error {
				err := cancelJob(x, text, job, task)
				if err == nil {
					cancelled = append(cancelled, route.SubmitReply{Job: job})
				}
				return err
			})
			if len(x.args) == 0 && len(cancelled) > 0 {
				fmt.Fprintf(x.stderr, "cancelled %s\n", quantity.Count(len(cancelled), "job"))
			}
			if x.json && x.ctx.Err() == nil && change.hasBegun {
				return errors.Join(failed, render.JSON(x.out, cancelled))
			}
			return failed
		},
	})
	cmd.Flags().StringVar(&task, "task", "", "cancel only this task of submit or each: an index of an array, STAGE/INDEX, or a schedule's next run with next")
	change.addFlags(cmd)
	return cmd
}

// cancelJob cancels a job or its task, and reports that if the job is an argument.
func cancelJob(x *invocation, text string, job protocol.CID, task string) (err error) {
	if x.changed("task") {
		err = route.CancelTask.Call(x.ctx, x.node, route.Task{Job: job, Name: task})
	} else {
		err = x.node.Cancel(x.ctx, job)
	}
	switch {
	case errors.Is(err, node.ErrEnded):
		return cause.WithHint(err, "see how it ended with: "+x.Command()+" job status "+job.String())
	case err != nil || len(x.args) == 0:
		return err
	case len(x.args) > 1:
		fmt.Fprintln(os.Stderr, "cancelled", termtext.Printable(text))
	default:
		fmt.Fprintln(os.Stderr, "cancelled")
	}
	if !x.changed("task") {
		if err := noteOtherVersions(x, job); err != nil {
			fmt.Fprintf(os.Stderr, "meshnode: warning: cannot tell whether another job of that name still runs: %v\n", err)
		}
	}
	return nil
}

// noteOtherVersions names the versions of a service or schedule that outlast a canceled one.
func noteOtherVersions(x *invocation, job protocol.CID) error {
	canceled, err := x.node.JobStatus(x.ctx, job)
	if err != nil || !jobname.HasVersions(canceled) {
		return err
	}
	versions, err := resolve.OpenVersions(x.ctx, x.node, canceled.Name)
	for _, st := range versions {
		if st.Job != job {
			fmt.Fprintln(os.Stderr, "meshnode: "+render.StillRuns(st, x.names(), x.Command()))
		}
	}
	return err
}

func newJobRemove(a *app) *cobra.Command {
	change := &jobChange{verb: "remove", ofEnded: true}
	cmd := a.define(command{
		use:   "rm [JOB...]",
		short: "Remove ended jobs and free their space",
		details: `A job's commands, variables, results, logs and inputs become garbage on all nodes, unless a
path, a pin or another job needs them. Nodes erase it in time, or at once with gc --all.

The job's submitter and any admin may remove it. Cancel a running job first. If one job
cannot be removed, the others still are, and the exit status is 1.

Instead of JOB, --mine, --state and --name select among your own ended jobs, as in job ls.
They are listed, and you must confirm on a terminal or give --yes. Another member's job
needs MEMBER/NAME or its ID.`,
		example: `meshnode job rm train
meshnode job rm train train-retry1 && meshnode gc --all
meshnode job rm --state failed,cancelled --yes`,
		args:  change.checkArgs,
		check: change.check,
		json:  true,
		onNode: func(x *invocation) error {
			all, unconfirmed := []node.RemovedJob{}, 0
			failed := change.apply(x, func(_ string, job protocol.CID) error {
				removed, err := route.RemoveJob.Call(x.ctx, x.node, job)
				if errors.Is(err, node.ErrNotFinished) {
					err = cause.Reword(err, fmt.Sprintf("job %s has not ended, so it cannot be removed", job))
					return cause.WithHint(err, "cancel it first with: "+x.Command()+" job cancel "+job.String())
				} else if err == nil {
					all, unconfirmed = append(all, removed), max(unconfirmed, removed.Unconfirmed)
				}
				return err
			})
			if x.ctx.Err() != nil || !change.hasBegun {
				return failed
			}
			if x.json {
				return errors.Join(failed, render.JSON(x.out, all))
			}
			if len(all) > 0 {
				fmt.Fprintf(os.Stderr, "removed %s\n", quantity.Count(len(all), "job"))
				fmt.Fprintf(os.Stderr, "each node frees the space by itself, or at once with: %s gc --all\n", x.Command())
			}
			if unconfirmed > 0 {
				fmt.Fprintf(os.Stderr, "%s did not confirm; a node that is offline or runs an older "+
					"release frees its copies when it is back or updated\n", quantity.Count(unconfirmed, "node"))
			}
			return failed
		},
	})
	change.addFlags(cmd)
	return cmd
}
