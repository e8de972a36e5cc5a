package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/compat/slurm"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/protocol"
)

// rankFlags adds the flags for a script on several nodes.
func rankFlags(f *pflag.FlagSet, s *pipeline.Options) {
	ranks := &s.Spec.Ranks
	f.Var(nodesValue{s}, "nodes", "run on this many nodes at once, each with the resources asked for; see docs/reference/ranks.md")
	f.BoolVar(&ranks.FirstOnly, "first-only", false, "with --nodes, run the script only on the first, which starts the rest with mpirun or ssh")
	f.BoolVar(&ranks.HostNetwork, "host-network", false, "with --nodes, use the machines' own network instead of a private one")
}

// nodesValue is the value of --nodes. A range is sbatch's option of that name.
type nodesValue struct{ *pipeline.Options }

func (nodesValue) Type() string { return "int" }

func (v nodesValue) String() string { return strconv.Itoa(v.Spec.Ranks.Nodes) }

func (v nodesValue) Set(text string) error {
	if strings.Index(text, "-") > 0 {
		v.Spec.Ranks.Nodes = 0
		v.Sbatch = append(v.Sbatch, slurm.Option{Name: "nodes", Value: text})
		return nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > protocol.MaxRanks {
		return fmt.Errorf("it must be a number from 1 to %d", protocol.MaxRanks)
	}
	v.Spec.Ranks.Nodes = n
	return nil
}
