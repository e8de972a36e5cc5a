package main

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/explain"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newJobExplain(a *app) *cobra.Command {
	return a.define(command{
		use:   "explain JOB [TASK]",
		short: "Explain what happened to a job or task",
		details: `For a job, explain shows its stages, its workers, the nodes that declined its tasks, and
notable events. For a task, it shows every offer, bid and run. The last line gives the
current state and the reason for any wait. TASK is STAGE/INDEX, such as 0/17 or map/17.`,
		example: "meshnode job explain JOB\nmeshnode job explain JOB 0/17\nmeshnode job explain JOB reduce/3 --json | jq .now",
		args:    jobAndTask,
		json:    true,
		onNode: onJob(func(x *invocation, job protocol.CID) error {
			e, err := x.node.Explain(x.ctx, job, firstOr(x.args[1:], ""))
			if errors.Is(err, node.ErrUnknownTask) {
				return clierr.WithHint(err, "see the job's stages with: "+x.Command()+" job explain "+job.String())
			}
			if err != nil || x.json {
				return x.printJSON(e, err)
			}
			peers, _, err := x.node.AllPeers(x.ctx)
			if err != nil {
				return err
			}
			return x.printf("%s", explain.Text(e, render.NamesOf(peers), x.Command()))
		}),
	})
}

// taskPattern matches a task name.
var taskPattern = regexp.MustCompile(`^[\w-]+/[0-9]+$`)

// jobAndTask accepts a job and an optional task.
func jobAndTask(cmd *cobra.Command, args []string) error {
	if len(args) == 2 && !taskPattern.MatchString(args[1]) {
		return fmt.Errorf("a task must be STAGE/INDEX, such as 0/17 or map/17, not %q", args[1])
	}
	return between(1, 2, "a job and an optional task")(cmd, args)
}
