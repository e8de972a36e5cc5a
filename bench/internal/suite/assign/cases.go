package assign

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// experiment is one case: its jobs, its mesh and its targets.
type experiment struct {
	name, about string
	mesh        shape
	jobs        []batch // submitted in order at one node
	ratio       float64 // target for the makespan divided by its lower bound; 0 means none
	messages    float64 // target for the messages of all nodes, per task; 0 means none
}

// shape describes a mesh. Cases with equal shapes share a mesh.
type shape struct {
	nodes     int
	large     int  // nodes with largeSlots slots; the others have one
	stutter   bool // the last node stalls most of the time
	processes bool // each node is a separate process, and its tasks never spin
}

// batch describes one job. Each task reads one input line, which is line bytes long.
type batch struct {
	name    string
	lengths []time.Duration
	line    int
	policy  protocol.Policy
	require protocol.Require
}

const (
	ms          = time.Millisecond
	largeSlots  = 3
	skewCap     = 60 * time.Second
	skewDivisor = 20 // so that a run takes seconds, not minutes
	lineBytes   = 32
	tinyLine    = 104 // bytes; 10,000 lines are just under 1 MiB, which is one block
)

// A stuttering node stalls for stallFor in every period of stallEvery.
const (
	stallFor   = time.Second
	stallEvery = 1500 * ms
)

func experiments() []experiment {
	eight, unequal, three := shape{nodes: 8}, shape{nodes: 8, large: 2}, shape{nodes: 3, processes: true}
	job := func(lengths []time.Duration, line int) []batch {
		return []batch{{name: "job", lengths: lengths, line: line}}
	}
	all := []experiment{
		{"even", "400 tasks of 50 ms on 8 nodes", eight, job(even(400, 50*ms), lineBytes), 1.1, 0},
		{"skew", "500 tasks, lognormal(1, 1.3) seconds, at most 60 s, divided by 20",
			eight, job(skewed(500), lineBytes), 1.15, 0},
		{"tiny", "10,000 no-op tasks that share one input of just under 1 MiB",
			eight, job(even(10_000, 0), tinyLine), 0, 4},
		{"few", "the same tasks on 3 processes", three, job(even(10_000, 0), tinyLine), 0, 0.1},
		{"many", "ten times as many no-op tasks on 3 processes", three, job(even(100_000, 0), tinyLine), 0, 0.1},
		{"stutter", "400 tasks of 50 ms on 10 nodes, of which one stalls for 1 s in every 1.5 s",
			shape{nodes: 10, stutter: true}, job(even(400, 50*ms), lineBytes), 0, 0},
	}
	// Strategies are compared with skewed tasks on unequal nodes, and with inputs large enough for
	// locality to matter.
	for _, s := range protocol.Strategies() {
		all = append(all, experiment{
			name: "strategy-" + string(s), mesh: unequal,
			about: "200 skewed tasks that read 32 KiB each, on 8 nodes of which 2 have 3 slots",
			jobs:  []batch{{name: "mixed", lengths: skewed(200), line: 32 << 10, policy: protocol.Policy{Strategy: s}}},
		}.thin(1, 0.25))
	}
	wide := protocol.Require{Cores: largeSlots}
	all = append(all, experiment{
		name: "require", about: "40 tasks of 50 ms that take 3 slots each, which only 2 nodes have", mesh: unequal,
		jobs: []batch{{name: "wide", lengths: even(40, 50*ms), line: lineBytes, require: wide}},
	})
	for _, q := range protocol.Queues() {
		all = append(all, experiment{
			name: "queue-" + string(q), mesh: eight,
			about: "200 tasks of 50 ms, then a job of 50 of 10 ms with priority 10",
			jobs: []batch{
				{name: "long", lengths: even(200, 50*ms), line: lineBytes, policy: protocol.Policy{Queue: q}},
				{name: "short", lengths: even(50, 10*ms), line: lineBytes, policy: protocol.Policy{Queue: q, Priority: 10}},
			},
		})
	}
	return all
}

func even(n int, length time.Duration) []time.Duration {
	return slices.Repeat([]time.Duration{length}, n)
}

// skewed draws lengths from a lognormal distribution with a long tail, with a fixed seed.
func skewed(n int) []time.Duration {
	rng := rand.New(rand.NewPCG(42, 0))
	lengths := make([]time.Duration, n)
	for i := range lengths {
		seconds := math.Exp(1 + 1.3*rng.NormFloat64())
		lengths[i] = min(time.Duration(seconds*float64(time.Second)), skewCap) / skewDivisor
	}
	return lengths
}

// capacity returns the average number of tasks of the given width that the mesh can run at once.
func (s shape) capacity(cores int) float64 {
	small := float64(s.nodes - s.large)
	if s.stutter {
		small -= float64(stallFor) / float64(stallEvery)
	}
	if cores > 1 {
		small = 0
	}
	return small + float64(s.large*(largeSlots/max(1, cores)))
}

// bound returns the lower bound of the makespan: the total work divided by the capacity, or the
// longest task if that is longer.
func (e experiment) bound() time.Duration {
	var longest time.Duration
	shared := 0.0
	for _, b := range e.jobs {
		for _, l := range b.lengths {
			shared, longest = shared+float64(l)/e.mesh.capacity(b.require.Cores), max(longest, l)
		}
	}
	return max(time.Duration(shared), longest)
}

// thin returns a smaller case that keeps every nth task and scales the task lengths.
func (e experiment) thin(n int, scale float64) experiment {
	e.jobs = slices.Clone(e.jobs)
	for i, b := range e.jobs {
		e.jobs[i].lengths = nil
		for k := 0; k < len(b.lengths); k += n {
			e.jobs[i].lengths = append(e.jobs[i].lengths, time.Duration(float64(b.lengths[k])*scale))
		}
	}
	return e
}
