package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newJobCounters(a *app) *cobra.Command {
	return a.define(command{
		use:   "counters JOB",
		short: "Print a job's counters",
		details: `Counters are summed over the finished tasks, and a task that ran twice counts once. As in
Hadoop Streaming, a program increments one by writing this line to standard error:

  reporter:counter:GROUP,NAME,AMOUNT`,
		example: "meshnode job counters JOB\nmeshnode job counters JOB --json",
		args:    exactly(1, "one job"),
		json:    true,
		onNode: onJob(func(x *invocation, job protocol.CID) error {
			all, err := x.node.Counters(x.ctx, job)
			if err != nil || x.json {
				return x.printJSON(all, err)
			}
			return printCounters(x.out, all)
		}),
	})
}

// printCounters prints counters in Hadoop's format.
func printCounters(w io.Writer, all []node.Counter) error {
	if _, err := fmt.Fprintf(w, "Counters: %d\n", len(all)); err != nil {
		return err
	}
	for i, c := range all {
		if i == 0 || all[i-1].Group != c.Group {
			fmt.Fprintf(w, "\t%s\n", render.Printable(c.Group))
		}
		if _, err := fmt.Fprintf(w, "\t\t%s=%d\n", render.Printable(c.Name), c.Value); err != nil {
			return err
		}
	}
	return nil
}
