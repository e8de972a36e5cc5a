package main

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/protocol"
)

// jsonFlag adds --json to cmd.
func jsonFlag(cmd *cobra.Command, v *bool) {
	cmd.Flags().BoolVar(v, "json", false, "print JSON")
}

// copiesFlag adds --copies to cmd.
func copiesFlag(cmd *cobra.Command, copies *int, usage string) {
	*copies = protocol.DefaultCopies
	cmd.Flags().Var(flagvalue.Copies(copies), "copies", usage+", at most "+strconv.Itoa(protocol.MaxCopies))
}

// keepFlag adds --keep to cmd.
func keepFlag(cmd *cobra.Command, keep *time.Duration) {
	cmd.Flags().Var(flagvalue.Duration(keep), "keep", "how long to keep it, such as 12h or 2w (default: until unpinned)")
}

func checkKeep(x *invocation, keep time.Duration) error {
	if x.changed("keep") && keep <= 0 {
		return x.usagef("--keep must be positive, such as 48h")
	}
	return nil
}

// resourceFlags registers the flags that say what each task needs from its node. They validate
// their values and write them to r. Each command defines its own --memory.
func resourceFlags(f *pflag.FlagSet, r *protocol.Require) {
	all := (*flagvalue.Requirement)(r)
	part := func(key, kind string) pflag.Value { return flagvalue.RequirementPart{Of: all, Key: key, Kind: kind} }
	f.Var(part("cpu", "int"), "cpus", "CPUs (slots) that each task reserves (default 1)")
	f.Var(part("gpu", "number"), "gpus", "GPUs that each task reserves, or a fraction of one such as 0.5")
	f.Var(part("gpu-mem", "bytes"), "gpu-memory", "memory that each task needs on its GPU; without --gpus, tasks share a GPU")
	f.Var((*flagvalue.Amounts)(&r.Resources), "resource", "units of a node's named resource that each task reserves; may be repeated")
	f.BoolVar(&r.Network, "network", false, "let commands use the network; skips sandboxed nodes that do not allow it")
	f.Var(all, "require", "what a task needs from its node: cpu=N,mem=SIZE,gpu=N,node=NAME,label=NAME[=VALUE]; may be repeated")
}

// mountFlag registers --mount.
func mountFlag(f *pflag.FlagSet, r *protocol.Require) {
	f.Var((*flagvalue.Mounts)(&r.Mounts), "mount", "show commands a live directory of the shared tree: mesh:/PATH:/TARGET[:rw]; may be repeated")
}
