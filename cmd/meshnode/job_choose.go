package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

func newJobChoose(a *app) *cobra.Command {
	var from string
	cmd := a.define(command{
		use:   "choose JOB --node NODE",
		short: "Keep one of a job's conflicting results",
		details: `Nodes that were out of contact can each finish a job. If their results differ, the job has a
conflict: it keeps all results, and returns none. Choose makes one of them the job's result,
permanently. Jobs that wait for it then start, and those that have used another result fail.`,
		example: "meshnode job result train --node laptop\nmeshnode job choose train --node laptop",
		args:    exactly(1, "one job"),
		json:    true,
		run: func(x *invocation) error {
			if from == "" {
				return x.usagef("name the node whose result to keep with --node; meshnode job status lists them")
			}
			return nil
		},
		onNode: onJob(api.UseEnd, func(x *invocation, job protocol.CID) error {
			st, err := x.node.JobStatus(x.ctx, job)
			if err != nil {
				return err
			}
			if len(st.Conflict) == 0 {
				return cause.WithHint(fmt.Errorf("job %s has no conflict to settle", job), "see its state with: "+x.Command()+" job status "+job.String())
			}

			names := x.names()
			winner, err := result.FindSuccess(st, from, names)
			if err == nil {
				err = route.Choose.Call(x.ctx, x.node, route.Choice{Job: job, Root: winner.Root})
			}
			if err != nil || x.json {
				return x.printJSON(winner, err)
			}
			fmt.Fprintf(x.stderr, "job %s now has the result of %s\n", job, names.Of(winner.Node))
			return nil
		}),
	})
	cmd.Flags().StringVar(&from, "node", "", "the node whose result to keep, by its name or ID")
	return cmd
}
