package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/demo"
	"github.com/meshnode/meshnode/testnet"
)

func newDemo(a *app) *cobra.Command {
	o := &demo.Options{}
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Count words on 50 nodes while ten of them are killed",
		Long: `Count words on 50 nodes while ten of them are killed.

The demo starts real nodes on loopback inside this process and counts the words of
generated text, or of --in. During the job it kills ten nodes, including the submitter
and one coordinator. It then compares the result byte for byte with a sequential count.
The exit status is 1 if they differ.`,
		Example: `meshnode demo
meshnode demo --in /usr/share/doc --nodes 20`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.Nodes < demo.Victims+5 || o.Nodes > testnet.MaxNodes {
				return clierr.Usage(cmd, fmt.Errorf("--nodes must be from %d, so that enough nodes survive, to %d", demo.Victims+5, testnet.MaxNodes))
			}
			return demo.Run(cmd.Context(), o, cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&o.Input, "in", "", "directory of text files to count (default: generated text)")
	cmd.Flags().IntVar(&o.Nodes, "nodes", 50, "number of nodes")
	return cmd
}
