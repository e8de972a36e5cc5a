package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/top"
)

func newTop(a *app) *cobra.Command {
	return a.define(command{
		use:   "top",
		short: "Monitor jobs, pools and nodes in the terminal",
		details: `Keys: s changes the sort column, r reverses the order, / filters, a shows ended jobs, the
arrow keys scroll, and q quits. If the output is not a terminal, top prints one snapshot.`,
		example: "meshnode top\nmeshnode top --json | jq '.nodes[].running'",
		json:    true,
		onNode: func(x *invocation) error {
			if !x.json && render.IsInteractive(os.Stdout) {
				return top.Run(x.ctx, x.node)
			}
			s, err := top.Measure(x.ctx, x.node)
			if err != nil || x.json {
				return x.printJSON(s, err)
			}
			return top.Print(x.out, s)
		},
	})
}
