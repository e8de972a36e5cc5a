package scheduler

import (
	crand "crypto/rand"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// simJob generates a MapReduce job, or one with an arbitrary graph of stages.
func simJob(rng *rand.Rand) *protocol.Manifest {
	if rng.IntN(2) == 0 {
		return simGraph(rng)
	}
	return simManifest(1+rng.IntN(120), rng.IntN(5), rng.IntN(2) == 0)
}

// grower generates stages one at a time.
type grower struct {
	rng        *rand.Rand
	flow       []protocol.Stage
	tasks      []int
	unread     map[int]bool
	partitions int
	program    protocol.Program
}

// simGraph generates up to ten stages of all kinds. Every stage but the last has a reader.
func simGraph(rng *rand.Rand) *protocol.Manifest {
	g := &grower{
		rng: rng, unread: map[int]bool{}, partitions: 1 + rng.IntN(4),
		program: protocol.Program{Kind: protocol.Wasm, Module: protocol.NewCID(protocol.CodecRaw, []byte("program"))},
	}
	for range 1 + rng.IntN(3) {
		n := 1 + rng.IntN(30)
		if rng.IntN(5) == 0 {
			n += rng.IntN(60)
		}
		s := protocol.Stage{Kind: protocol.MapStage, Splits: simSplits, Tasks: n}
		if plain := g.some(false, 1); rng.IntN(3) == 0 && len(plain) > 0 {
			s.Beside = plain
		}
		g.shuffle(&s)
		g.add(s, n)
	}
	for range rng.IntN(5) {
		switch rng.IntN(3) {
		case 0:
			g.narrow(g.some(false, 1+rng.IntN(2)), 1+rng.IntN(3))
		case 1:
			g.reduce(g.some(true, 1+rng.IntN(2)))
		default:
			if from := g.some(false, 1); len(from) > 0 {
				s := protocol.Stage{Kind: protocol.ZipStage, From: []int{from[0], from[0]}}
				g.shuffle(&s)
				g.add(s, g.tasks[from[0]])
			}
		}
	}
	g.reduce(g.all(true))
	if rest := g.all(false); len(rest) > 1 {
		g.narrow(rest, 1)
		if g.flow[len(g.flow)-1].Partitions > 0 {
			g.reduce(g.all(true))
		}
	}
	stages, err := Lay(g.flow)
	if err != nil {
		panic(err)
	}
	return &protocol.Manifest{Copies: 3, Mode: protocol.Strict, Stages: stages}
}

func (g *grower) add(s protocol.Stage, tasks int) {
	s.Steps = []protocol.Program{g.program}
	for _, from := range append(s.From[:len(s.From):len(s.From)], s.Beside...) {
		delete(g.unread, from)
	}
	g.unread[len(g.flow)] = true
	g.flow, g.tasks = append(g.flow, s), append(g.tasks, tasks)
}

// shuffle makes half of the stages shuffle.
func (g *grower) shuffle(s *protocol.Stage) {
	if g.rng.IntN(2) == 0 {
		s.Partitions = g.partitions
		if g.rng.IntN(2) == 0 {
			s.Combine = &g.program
		}
	}
}

// some returns up to n stages that are shuffled, or that are not.
func (g *grower) some(shuffled bool, n int) []int {
	var out []int
	for i := range g.flow {
		if (g.flow[i].Partitions > 0) == shuffled {
			out = append(out, i)
		}
	}
	g.rng.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return lists.First(n, out)
}

// all returns the stages that have no reader yet.
func (g *grower) all(shuffled bool) []int {
	var out []int
	for i := range g.flow {
		if g.unread[i] && (g.flow[i].Partitions > 0) == shuffled {
			out = append(out, i)
		}
	}
	return out
}

func (g *grower) narrow(from []int, width int) {
	if len(from) == 0 {
		return
	}
	list := 0
	for _, f := range from {
		list += g.tasks[f]
	}
	s := protocol.Stage{Kind: protocol.MapStage, From: from, Width: width}
	if beside := g.some(false, 1); g.rng.IntN(4) == 0 && len(beside) > 0 {
		s.Beside = beside
	}
	g.shuffle(&s)
	g.add(s, ceilDiv(list, width))
}

func (g *grower) reduce(from []int) {
	if len(from) > 0 {
		g.add(protocol.Stage{Kind: protocol.ReduceStage, From: from}, g.partitions)
	}
}

// TestGraph checks that dependents and dependencies are inverse relations, and that the layout
// passes the manifest's validation.
func TestGraph(t *testing.T) {
	for seed := range uint64(300) {
		m := simGraph(rand.New(rand.NewPCG(seed, 11)))
		g := protocol.GraphOf(m)
		type edge struct{ from, to protocol.Key }
		forth, back := map[edge]int{}, map[edge]int{}
		for s, stage := range m.Stages {
			for i := range stage.Tasks {
				k := protocol.Key{Stage: s, Index: i}
				for _, dep := range protocol.KeysOf(g.Dependencies(k)) {
					forth[edge{dep, k}] = 1
				}
				for _, reader := range protocol.KeysOf(g.Dependents(k)) {
					back[edge{k, reader}] = 1
				}
			}
		}
		for e := range forth {
			if back[e] == 0 {
				t.Fatalf("seed %d: task %s reads %s, which does not list it as a dependent", seed, e.to, e.from)
			}
		}
		if len(back) != len(forth) {
			t.Fatalf("seed %d: %d reads one way, %d the other", seed, len(forth), len(back))
		}
	}
}

// TestGraphsAreManifests checks that generated layouts pass the manifest's validation.
func TestGraphsAreManifests(t *testing.T) {
	key, _, err := crypto.GenerateEd25519Key(crand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(200) {
		m := simGraph(rand.New(rand.NewPCG(seed, 11)))
		m.Version, m.Nonce = protocol.ManifestVersion, make([]byte, 16)
		m.Limits = protocol.Limits{Memory: 1, Timeout: 1}
		m.Created = time.Unix(1_800_000_000, 0)
		m.RunUntil, m.KeepUntil = m.Created, m.Created
		if _, err := protocol.SignManifest(*m, key); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}
