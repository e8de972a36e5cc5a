package race

import (
	"context"
	"slices"

	"github.com/meshnode/meshnode/bench/internal/stats"
	"github.com/meshnode/meshnode/node/pool"
)

const (
	// Seconds that the sandbox may add. That of a call is about the noise between trials.
	sandboxCommandCost = 0.005
	sandboxCallCost    = 0.00005
	// A Go map of up to goMapItems may take goMapSeconds.
	goMapItems   = 1_000_000
	goMapSeconds = 1.5
)

// partRaces measure one part of meshnode against a fixed target, or against meshnode without it.
var partRaces = []race{
	{name: "go-apply", workload: "Go: %d pool calls, one at a time", size: 2000, nodes: 3, warm: true,
		ours: goPool(goApply, 0)},
	{name: "go-async", workload: "Go: %d concurrent pool calls", size: 100_000, nodes: 3, warm: true,
		ours: goPool(goAsync, 20_000)},
	{name: "go-map", workload: "Go: map over %d integers", size: goMapItems, nodes: 3, warm: true,
		ours: goPool(goMap, 0)},
	{
		name: "durable", workload: "Python: a durable job that squares %d integers", size: 100_000, nodes: 3, warm: true,
		ours: entrant{name: meshName, on: binary, run: python("-c", durableProgram), minRate: 2000},
	},
	{
		name: "sandbox-command", workload: "always in both modes: the mean of %d commands of each", size: 1000, nodes: 1,
		ours: mesh(meanCommand), modes: bothModes, sandboxCost: sandboxCommandCost,
	},
	{
		name: "sandbox-call", workload: "always in both modes: the median of %d calls of Pool.apply", size: 5000, nodes: 1,
		warm: true, ours: mesh(python("-c", callProgram)), modes: bothModes, sandboxCost: sandboxCallCost,
	},
}

const durableProgram = `
import os, sys, time, meshnode
count = int(os.environ["SIZE"])
began = time.monotonic()
results = meshnode.submit(lambda n: n * n, range(count), name="squares").results()
print(time.monotonic() - began)
if results != [n * n for n in range(count)]:
    sys.exit("the results are wrong")
`

const callProgram = `
import os, statistics, time, meshnode
with meshnode.Pool(1) as pool:
    times = []
    for i in range(int(os.environ["SIZE"])):
        began = time.perf_counter()
        assert pool.apply(abs, (-i,)) == i
        times.append(time.perf_counter() - began)
print(statistics.median(times))
`

// meanCommand returns the seconds that each takes for a command.
func meanCommand(l *lap) float64 {
	const echo = `seq "$SIZE" >"$IN" && "$MESHNODE" each -k echo <"$IN" >"$OUT" && cmp "$IN" "$OUT" >&2`
	return script(echo)(l) / float64(l.size)
}

func identity(_ context.Context, n int) (int, error) { return n, nil }

// goPool returns an entrant that calls identity on the numbers below the race's size.
func goPool(call func(*lap, *pool.Pool[int, int], []int) (values []int, seconds float64), minRate float64) entrant {
	return entrant{name: meshName, on: thisProgram, minRate: minRate, run: func(l *lap) float64 {
		p, err := pool.New[int, int](l.mesh.Local(), "identity", pool.Options{Nodes: l.nodes})
		l.Must(err)
		defer p.Close()
		_, err = p.Map(l.Context(), make([]int, 1000)) // warm up every worker
		l.Must(err)
		items := make([]int, l.size)
		for i := range items {
			items[i] = i
		}
		values, seconds := call(l, p, items)
		if !slices.Equal(values, items) {
			l.Fatalf("the calls did not return their arguments")
		}
		return seconds
	}}
}

func goApply(l *lap, p *pool.Pool[int, int], items []int) (values []int, seconds float64) {
	values, times := make([]int, len(items)), make([]float64, len(items))
	for i, n := range items {
		var err error
		times[i] = timed(func() { values[i], err = p.Apply(l.Context(), n) })
		l.Must(err)
		seconds += times[i]
	}
	slices.Sort(times)
	l.add("p50", "ms", 1000*stats.Percentile(times, 50)).AtMost(1).Always = true
	l.add("p99", "ms", 1000*stats.Percentile(times, 99))
	return values, seconds
}

func goAsync(l *lap, p *pool.Pool[int, int], items []int) (values []int, seconds float64) {
	values, results := make([]int, len(items)), make([]*pool.Result[int], len(items))
	return values, timed(func() {
		for i, n := range items {
			results[i] = p.ApplyAsync(l.Context(), n)
		}
		for i, r := range results {
			var err error
			values[i], err = r.Get(l.Context())
			l.Must(err)
		}
	})
}

func goMap(l *lap, p *pool.Pool[int, int], items []int) (values []int, seconds float64) {
	var err error
	seconds = timed(func() { values, err = p.Map(l.Context(), items) })
	l.Must(err)
	if f := l.add("Map", "s", seconds); len(items) <= goMapItems {
		f.AtMost(goMapSeconds).Always = true
	}
	return values, seconds
}
