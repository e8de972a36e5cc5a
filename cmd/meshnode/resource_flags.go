package main

import (
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/protocol"
)

// resourceFlags registers the flags that say what each task needs from its node. They validate
// their values and write them to r. Each command defines its own --memory.
func resourceFlags(f *pflag.FlagSet, r *protocol.Require) {
	all := (*flagvalue.Requirement)(r)
	part := func(key, kind string) pflag.Value { return flagvalue.RequirementPart{Of: all, Key: key, Kind: kind} }
	f.Var(part("cpu", "int"), "cpus", "slots that each task reserves (default 1)")
	f.Var(part("gpu", "number"), "gpus", "GPUs that each task reserves, or a fraction of one such as 0.5")
	f.Var(part("gpu-mem", "bytes"), "gpu-memory", "memory that each task needs on its GPU; without --gpus, tasks share a GPU")
	f.Var((*flagvalue.Amounts)(&r.Resources), "resource", "units of a node's named resource that each task reserves; may be repeated")
	f.BoolVar(&r.Network, "network", false, "let commands use the network; skips sandboxed nodes that do not allow it")
	f.Var(all, "require", "what a task needs from its node: cpu=N,mem=SIZE,gpu=N,node=NAME,label=NAME[=VALUE]; may be repeated")
}
