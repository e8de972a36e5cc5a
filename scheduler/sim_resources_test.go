package scheduler

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
)

const gib = 1 << 30

// has returns the node's capabilities. In a job that requires resources, the nodes differ.
func (n *simNode) has() protocol.Needs {
	has := simHas
	if n.s.isCall() && n.index%3 < 2 { // so that some coordinators must ask another node
		has.Kinds = []protocol.ProgramKind{protocol.Func}
		has.Funcs = []string{simFunc.Func}
	}
	if n.s.service != nil {
		has.Cores = n.s.service.slots
	}
	if n.s.m.Ranks.Nodes > 0 {
		has.Labels = []string{protocol.LabelRanks, protocol.LabelRankNetwork}
	}
	if !n.s.resources {
		return has
	}
	has.Memory, has.Resources = 8*gib, []protocol.Amount{{Name: "license", N: 2 - n.index%2}}
	has.GPUs = [][]protocol.GPU{
		{{ID: "0", Memory: 24 * gib}, {ID: "1", Memory: 8 * gib}},
		{{ID: "0", Memory: 24 * gib}},
		nil,
	}[n.index%3]
	return has
}

// resourceScenario returns a job that the first node can always run, with faults that lose no node
// for good.
func resourceScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 11))
	c := scenario{
		seed: seed, class: "resources", resources: true, size: 2 + rng.IntN(5), m: simManifest(1+rng.IntN(30), rng.IntN(3), false),
		taskTime: time.Duration(1+rng.IntN(800)) * time.Millisecond, inline: true, bytes: 1, limit: 5 * time.Minute,
		loss: 0.05, repeat: 0.05, loseAwards: 0.1, delay: time.Duration(1+rng.IntN(200)) * time.Millisecond,
	}
	c.m.Require = []protocol.Require{
		{MilliGPUs: 1000}, {MilliGPUs: 2000}, {MilliGPUs: 600}, {GPUMemory: 20 * gib}, {MilliGPUs: 1000, GPUMemory: 20 * gib},
		{Resources: []protocol.Amount{{Name: "license", N: 1 + rng.IntN(2)}}}, {Memory: 5 * gib}, {Cores: 2},
	}[rng.IntN(8)]
	if f := []func(*sim){nil, restarts, hangs, partition, oneWayCuts}[rng.IntN(5)]; f != nil {
		c.faults = append(c.faults, f)
	}
	return c
}

// checkResources adds up what the node's running spans require, and objects if that exceeds what the
// node has. It does not use the worker's accounting. A span that starts may take the spare slot, if it is
// the only built-in one.
func (n *simNode) checkResources(starting *simSpan) {
	isBuiltin := func(span *simSpan) bool { return n.s.m.Stages[span.start.Task.Stage].Kind == protocol.ConcatStage }
	spare := isBuiltin(starting)
	has, cores, memory, licenses := n.has(), 0, int64(0), 0
	used := map[string]protocol.GPUUsage{}
	var seen []*simSpan
	for _, span := range n.spans {
		if slices.Contains(seen, span) {
			continue
		}
		seen = append(seen, span)
		spare = spare && (span == starting || !isBuiltin(span))
		needs := NeedsOf(n.s.m, span.start.Task.Stage)
		cores, memory = cores+max(1, needs.Cores), memory+needs.Memory
		for _, a := range needs.Resources {
			licenses += a.N
		}
		if len(span.start.GPUs) != alloc.RequestOf(&needs).GPUs() {
			n.s.seen.object("on node %s, task %s has the GPUs %v", n.id, span.start.Task, span.start.GPUs)
		}
		for _, g := range span.start.GPUs {
			u := protocol.GPUUsage{Milli: used[g.ID].Milli + min(needs.MilliGPUs, 1000), Memory: used[g.ID].Memory + needs.GPUMemory}
			if used[g.ID] = u; u.Milli > 1000 || u.Memory > g.Memory || !slices.Contains(has.GPUs, g) {
				n.s.seen.object("on node %s, GPU %s is oversubscribed: %+v", n.id, g.ID, u)
			}
		}
	}
	if spare {
		cores--
	}
	if cores > has.Cores || memory > has.Memory || licenses > has.Resources[0].N {
		n.s.seen.object("node %s is oversubscribed: %d slots, %d bytes, %d licenses", n.id, cores, memory, licenses)
	}
}

// TestSimulationWithResources checks that a job that needs GPUs, licenses, memory or several slots
// ends correctly, and never oversubscribes a node.
func TestSimulationWithResources(t *testing.T) {
	eachSeed(t, replay.Seeds()/2, resourceScenario, attempt)
}
