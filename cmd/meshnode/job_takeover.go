package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newJobTakeOver(a *app) *cobra.Command {
	return a.define(command{
		use:   "takeover JOB...",
		short: "Run jobs here that wait for absent nodes",
		details: `A portable node that reaches no stationary node starts no script or command that one of
those may be running. Takeover lets this node, and the portable nodes that it reaches, run
the job until they next meet a stationary one. It also ends the wait of a node that left the
job to others when it stopped, and has started before them.

The job may then run twice. When the nodes meet, a success counts before a failure, and job
runs lists both. If one job cannot be taken over, the others still are, and the exit status
is 1.`,
		example: "meshnode job takeover train\nmeshnode job takeover train evaluate",
		args:    atLeast(1, "one or more jobs"),
		json:    true,
		onNode: func(x *invocation) error {
			taken := []route.SubmitReply{}
			failed := changeJobs(x, api.UseRead, func(text string, job protocol.CID) error {
				if err := route.TakeOver.Call(x.ctx, x.node, job); err != nil {
					return explainTakeOver(x, text, job, err)
				}
				taken = append(taken, route.SubmitReply{Job: job})
				fmt.Fprintf(x.stderr, "took over %s; if an absent node has it too, it runs twice\n", termtext.Printable(text))
				return nil
			})
			if x.json && x.ctx.Err() == nil {
				return errors.Join(failed, render.JSON(x.out, taken))
			}
			return failed
		},
	})
}

// explainTakeOver names the job that the node has refused to take over, and adds the next step.
func explainTakeOver(x *invocation, text string, job protocol.CID, err error) error {
	status := x.Command() + " job status " + job.String()
	reason := strings.TrimPrefix(err.Error(), node.ErrInput.Error()+": ")
	refusal := cause.Reword(err, fmt.Sprintf("cannot take over %s: %s", termtext.Printable(text), reason))
	switch {
	case errors.Is(err, node.ErrEnded):
		return cause.WithHint(refusal, "see how it ended with: "+status)
	case errors.Is(err, node.ErrInput):
		return cause.WithHint(refusal, "see what the job does or waits for with: "+status)
	case errors.Is(err, node.ErrUnknownJob):
		return cause.WithHint(refusal, "list the jobs within reach with: "+x.Command()+" job ls")
	}
	return err
}
