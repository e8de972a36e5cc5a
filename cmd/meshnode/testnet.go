package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/demo"
	"github.com/meshnode/meshnode/internal/cli/testmesh"
	"github.com/meshnode/meshnode/testnet"
)

// testnetFlags are the flags of testnet.
type testnetFlags struct{ testmesh.Options }

func newTestnet(a *app) *cobra.Command {
	o := &testnetFlags{}
	cmd := a.define(command{
		use:   "testnet",
		short: "Run a mesh of many nodes in one process",
		details: `The nodes run on loopback until Ctrl-C, in a temporary directory. Other commands reach the
first node through --dir. --faults injects failures, which --seed makes repeatable.
--simulate uses virtual time and runs no jobs; its exit status is 1 if the nodes do not
agree on membership within a minute of the end.

The nodes run WebAssembly programs. Native commands need --allow-exec, which is
NOT a sandbox: it gives them all rights of your user.`,
		example: `meshnode --dir /tmp/try testnet --nodes 50 --regions 2
# Then, in another terminal:
meshnode --dir /tmp/try peer ls
meshnode --dir /tmp/try run --map filter.go --in docs

# Inject repeatable faults on real sockets.
meshnode --dir /tmp/try testnet --nodes 10 --faults kill,hang --seed 7

# Simulate an hour with all kinds of faults.
meshnode testnet --nodes 10 --faults all --simulate --for 1h`,
		args:  cobra.NoArgs,
		check: o.check,
		run: func(x *invocation) error {
			if o.Simulate {
				return testmesh.Simulate(x.ctx, &o.Options, x.out)
			}
			if !o.JSON {
				fmt.Fprintf(x.stderr, "starting %s\n", quantity.Count(o.Nodes, "node"))
			}
			return testmesh.Run(x.ctx, x.Home, &o.Options, x.out)
		},
	})
	o.flags(cmd)
	return cmd
}

func (o *testnetFlags) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.IntVar(&o.Nodes, "nodes", 50, fmt.Sprintf("number of nodes, at most %d", testnet.MaxNodes))
	f.IntVar(&o.Regions, "regions", 0, fmt.Sprintf("number of regions (default: the fewest with at most %d nodes each)", testnet.MaxRegionNodes))
	f.IntVar(&o.Slots, "slots", 1, "number of tasks that each node runs at once")
	f.BoolVar(&o.Exec, "allow-exec", false, "run native commands, without a sandbox")
	f.Uint64Var(&o.Seed, "seed", 1, "random seed for faults and links")
	f.StringSliceVar(&o.Faults, "faults", nil, "comma-separated faults to inject: "+testmesh.FaultNames()+", or all")
	f.DurationVar(&o.Every, "every", 10*time.Second, "average time between faults")
	f.IntVar(&o.Bad, "bad", 0, "number of nodes, counted from the last, that return wrong results")
	f.BoolVar(&o.Simulate, "simulate", false, "run in virtual time, on an in-memory network")
	f.DurationVar(&o.Length, "for", 0, "stop after this time (default: at Ctrl-C, or 10m with --simulate)")
	jsonFlag(cmd, &o.JSON)
}

// check validates the flags, and rejects those that would have no effect.
func (o *testnetFlags) check(x *invocation) error {
	for _, f := range []struct {
		flag       string
		unused     bool
		what, hint string
	}{
		{"regions", o.Regions == 0, "a mesh has at least one region", "omit --regions to use as few as possible, or give a positive number"},
		{"faults", len(o.Faults) == 0, "the list is empty", "use a comma-separated list of: " + testmesh.FaultNames() + "; or all"},
		{"every", len(o.Faults) == 0, "there are no faults", "add --faults, as in --faults all; or omit --every"},
		{"seed", len(o.Faults) == 0 && !o.Simulate, "there are no faults", "add --faults, as in --faults all; or omit --seed"},
		{"for", o.Length == 0, "the duration is zero", "give a duration such as 10m; or omit --for to run until Ctrl-C, or for 10m with --simulate"},
		{"allow-exec", o.Exec && o.Simulate, "a simulated mesh runs no jobs", "omit --allow-exec or --simulate"},
		{"slots", o.Simulate, "a simulated mesh runs no jobs", "omit --slots or --simulate"},
		{"dir", o.Simulate, "a simulated mesh accepts no commands and stores nothing", "omit --dir or --simulate"},
	} {
		if x.changed(f.flag) && f.unused {
			return cause.WithHint(fmt.Errorf("--%s has no effect here: %s", f.flag, f.what), f.hint)
		}
	}
	if err := o.Check(); err != nil || len(o.Faults) == 0 || len(o.Plan()) > 0 {
		return err
	}
	return cause.WithHint(errors.New("--faults: the run is too short or has too few nodes for any fault"),
		"increase --for or --nodes, or decrease --every; the first node is spared, and about the last half minute is left for recovery")
}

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
