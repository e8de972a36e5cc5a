package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/top"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

func newTop(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Monitor jobs, pools and nodes in the terminal",
		Long: `Monitor jobs, pools and nodes in the terminal.

Keys: s changes the sort column, r reverses the order, / filters, a shows ended jobs, the
arrow keys scroll, and q quits. If the output is not a terminal, top prints one snapshot.`,
		Example: "meshnode top\nmeshnode top --json | jq '.nodes[].running'",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			ctx := cmd.Context()
			if !asJSON && render.IsInteractive(os.Stdout) {
				return top.Run(ctx, c)
			}
			s, err := top.Measure(ctx, c)
			switch {
			case err != nil:
				return err
			case asJSON:
				return render.JSON(cmd.OutOrStdout(), s)
			}
			return top.Print(cmd.OutOrStdout(), s)
		}),
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}
