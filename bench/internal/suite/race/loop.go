package race

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/inputs"
	kmeans "github.com/meshnode/meshnode/examples/kmeans/cluster"
	"github.com/meshnode/meshnode/examples/pagerank/rank"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

const (
	pointRounds = 5
	dimensions  = 20
	clusters    = 10
	// loopSeed makes every trial's input the same, so later trials find it and its intermediate results
	// in the mesh.
	loopSeed = 7
	// maxPartitions limits the nodes over which PageRank is partitioned, for large testnets.
	maxPartitions = 8

	sequentialName = "sequential"
)

// Names of a loop's figures.
const (
	deviation = "Error" // as a fraction of the tolerance
	tasks     = "Tasks"
	runs      = "Runs"
	killed    = "Killed"
)

// loopRaces run an iterative algorithm as one job of many stages, and in one goroutine. Sums are added
// in different orders, so the answers may differ by the example's tolerance.
var loopRaces = []race{
	{
		name: "loop-pagerank", workload: "Go: ten rounds of PageRank on %d pages", size: 500_000, nodes: 4, faults: true,
		warm:  true,
		input: inputs.Stream(func(w io.Writer, pages int, _ uint64) error { return rank.WriteLinks(w, pages, loopSeed) }),
		ours:  loop(rankOnMesh, func(want float64) float64 { return rank.Tolerance * want }),
		rivals: sequential(func(in io.Reader) (vector, error) {
			return rank.Sequential(in, rankRounds)
		}),
	},
	{
		name: "loop-kmeans", workload: "Go: five rounds of k-means on %d points", size: 3_000_000, nodes: 4, faults: true,
		warm: true,
		input: inputs.Stream(func(w io.Writer, points int, _ uint64) error {
			return kmeans.WritePoints(w, points, dimensions, clusters, loopSeed)
		}),
		ours: loop(clusterOnMesh, func(float64) float64 { return kmeans.Tolerance }),
		rivals: sequential(func(in io.Reader) (vector, error) {
			centers, err := kmeans.Sequential(in, clusters, pointRounds)
			return flatten(centers), err
		}),
	},
}

// vector is the answer of a loop.
type vector = map[int32]float64

func flatten(rows [][]float64) vector {
	v := vector{}
	for i, x := range slices.Concat(rows...) {
		v[int32(i)] = x
	}
	return v
}

func sequential(compute func(io.Reader) (vector, error)) []entrant {
	return []entrant{{name: sequentialName, reference: true, run: func(l *lap) float64 {
		in, err := os.Open(l.in)
		l.Must(err)
		defer in.Close()
		seconds := timed(func() { l.want, err = compute(in) })
		l.Must(err)
		return seconds
	}}}
}

func rankOnMesh(l *lap) vector {
	args := rank.Args{Links: l.in, Rounds: rankRounds, Partitions: min(l.nodes, maxPartitions) * l.slots}
	result, err := rank.Pages.Submit(l.Context(), l.mesh.Local(), args)
	l.Must(err)
	l.awaitLoop(result.Job)
	ranks := vector{}
	for p, err := range result.All(l.Context()) {
		l.Must(err)
		ranks[p.Key] = p.Value
	}
	return ranks
}

func clusterOnMesh(l *lap) vector {
	args := kmeans.Args{Points: l.in, K: clusters, Rounds: pointRounds}
	result, err := kmeans.Centres.Submit(l.Context(), l.mesh.Local(), args)
	l.Must(err)
	l.awaitLoop(result.Job)
	centers, err := result.Only(l.Context())
	l.Must(err)
	return flatten(centers)
}

func (l *lap) awaitLoop(job protocol.CID) {
	st := l.await(job, func(node.JobStatus) {})
	l.add(tasks, "", float64(st.Total))
	l.add(runs, "", float64(st.Executions))
}

// loop returns the entrant that computes an answer on the mesh, and compares it with the sequential
// program's.
func loop(compute func(*lap) vector, tolerance func(want float64) float64) entrant {
	return entrant{name: meshName, on: thisProgram, run: func(l *lap) float64 {
		if l.churn > 0 {
			defer l.startChurn()()
		} else if l.kill {
			l.add(killed, "", 1)
		}
		var got vector
		seconds := timed(func() { got = compute(l) })
		worst := 0.0
		for i, want := range l.want {
			worst = max(worst, math.Abs(got[i]-want)/tolerance(want))
		}
		if len(got) != len(l.want) || !(worst <= 1) {
			l.Fatalf("the answer is wrong: it has %d of %d values, with %g times the tolerated error",
				len(got), len(l.want), worst)
		}
		l.add(deviation, "of the tolerance", worst)
		return seconds
	}}
}

// startChurn kills and restarts a node other than the first at each interval. stop restarts the nodes
// that are still down.
func (l *lap) startChurn() (stop func()) {
	net := l.mesh.Testnet
	plan := testnet.RandomFaults(uint64(l.Warmup+l.Run-1), testnet.Faults{
		Nodes: net.Len(), For: time.Hour, Every: l.churn, Last: 2 * l.churn,
		Kinds: []testnet.FaultKind{testnet.FaultKill}, Spare: []int{0},
	})
	_, from := net.Events(0)
	ctx, cancel := context.WithCancel(l.Context())
	done := make(chan error, 1)
	go func() { done <- net.Play(ctx, plan) }()
	return func() {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			l.Must(err)
		}
		l.add(killed, "", cluster.CountEvents(net, from, testnet.Killed))
		for _, s := range net.States() {
			if s.Life == testnet.Dead {
				l.Must(net.Restart(l.Context(), s.Node, testnet.KeepDisk))
			}
		}
		l.Must(cluster.AwaitAlive(l.Context(), l.mesh.Local(), l.nodes))
	}
}
