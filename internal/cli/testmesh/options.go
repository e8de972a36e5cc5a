// Package testmesh implements meshnode testnet. It runs a testnet with a fault schedule, in real or
// virtual time, and prints its events.
//
// [Run] and [Simulate] adjust the garbage collector of the whole process, so only one call may be
// active at a time.
package testmesh

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// Options configures a testnet.
type Options struct {
	Nodes, Slots int
	Regions      int // 0 for as few as possible
	Exec         bool
	Seed         uint64
	Faults       []string      // names of fault kinds, or "all"
	Every        time.Duration // average time between faults
	Bad          int           // number of nodes that return wrong results
	JSON         bool
	Simulate     bool
	Length       time.Duration // 0 for no limit, or the default length of a simulation
}

// Check validates the options and fills in defaults.
func (o *Options) Check() error {
	switch {
	case o.Nodes < 1 || o.Nodes > testnet.MaxNodes || o.Slots < 1:
		return fmt.Errorf("--nodes must be from 1 to %d, and --slots must be positive", testnet.MaxNodes)
	case o.Regions > o.Nodes:
		return fmt.Errorf("--regions %d exceeds --nodes %d", o.Regions, o.Nodes)
	case !o.regionsFit():
		return fmt.Errorf("--regions must leave at most %d nodes in each region, and be at most %d",
			protocol.MaxRegionMembers, protocol.MaxRegions)
	case o.Bad < 0 || o.Bad >= o.Nodes:
		return fmt.Errorf("--bad must be from 0 to %d, one less than --nodes", o.Nodes-1)
	case o.Every < time.Second || o.Length < 0:
		return fmt.Errorf("--every must be at least 1s, and --for must not be negative")
	}
	o.Regions = cmp.Or(o.Regions, (o.Nodes+testnet.MaxRegionNodes-1)/testnet.MaxRegionNodes)
	if slices.Contains(o.Faults, "all") {
		o.Faults = strings.Split(strings.ReplaceAll(FaultNames(), " ", ""), ",")
	}
	for _, name := range o.Faults {
		if !slices.Contains(testnet.FaultKinds(), testnet.FaultKind(name)) {
			return fmt.Errorf("--faults: unknown fault %q; use %s, or all", name, FaultNames())
		}
	}
	if o.Simulate && o.Length == 0 {
		o.Length = defaultSimulation
	}
	return nil
}

// regionsFit reports whether the number of regions is allowed, and they have room for all nodes. Zero
// selects the default.
func (o *Options) regionsFit() bool {
	if o.Regions < 0 || o.Regions > protocol.MaxRegions {
		return false
	}
	return o.Regions == 0 || o.Regions*protocol.MaxRegionMembers >= o.Nodes
}

// config returns the testnet's configuration, without a directory.
func (o *Options) config() testnet.Config {
	return testnet.Config{Nodes: o.Nodes, Regions: o.Regions, Slots: o.Slots, AllowExec: o.Exec, Seed: o.Seed, Bad: o.Bad}
}

// Plan returns the random fault schedule, which is empty without --faults.
func (o *Options) Plan() testnet.Plan {
	if len(o.Faults) == 0 {
		return nil
	}
	f := testnet.Faults{Nodes: o.Nodes, Every: o.Every, For: faultHorizon, Spare: []int{0}}
	if o.Length > 0 {
		f.For = max(o.Length-f.Settled(), time.Second)
	}
	for _, name := range o.Faults {
		f.Kinds = append(f.Kinds, testnet.FaultKind(name))
	}
	return testnet.RandomFaults(o.Seed, f)
}

// defaultSimulation is the default length of a simulation.
const defaultSimulation = 10 * time.Minute

// FaultNames lists the kinds of faults.
func FaultNames() string { return render.Join(testnet.FaultKinds(), ", ") }

// faultHorizon bounds the fault schedule of a testnet without a time limit.
const faultHorizon = 24 * time.Hour
