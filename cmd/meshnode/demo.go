package main

import (
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/demo"
	"github.com/meshnode/meshnode/testnet"
)

func newDemo(a *app) *cobra.Command {
	o := &demo.Options{}
	cmd := a.define(command{
		use:   "demo",
		short: "Count words on 50 nodes while ten of them are killed",
		details: `The demo starts real nodes on loopback inside this process and counts the words of
generated text, or of --in. During the job it kills ten nodes, including the submitter
and one coordinator. It then compares the result byte for byte with a sequential count.
The exit status is 1 if they differ.`,
		example: `meshnode demo
meshnode demo --in /usr/share/doc --nodes 20`,
		args: cobra.NoArgs,
		run: func(x *invocation) error {
			if o.Nodes < demo.Victims+5 || o.Nodes > testnet.MaxNodes {
				return x.usagef("--nodes must be from %d, so that enough nodes survive, to %d", demo.Victims+5, testnet.MaxNodes)
			}
			return demo.Run(x.ctx, o, x.out)
		},
	})
	cmd.Flags().StringVar(&o.Input, "in", "", "directory of text files to count (default: generated text)")
	cmd.Flags().IntVar(&o.Nodes, "nodes", 50, "number of nodes")
	return cmd
}
