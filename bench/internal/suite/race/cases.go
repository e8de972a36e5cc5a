package race

import (
	"strings"

	"github.com/meshnode/meshnode/bench/internal/inputs"
)

// races is the table of the cases that run by default.
var races = []race{
	{
		name: "commands", workload: "%d times /bin/true with each", size: 5000,
		ours: mesh(script(`seq "$SIZE" | "$MESHNODE" each /bin/true`)),
		rivals: []entrant{{name: "xargs", target: 1.5, sandboxTarget: 3.5,
			run: script(`seq "$SIZE" | xargs -n 1 -P "$WORKERS" /bin/true`)}},
	},
	firstPoolRace,
	laterPoolRace,
	poolRace("apply", "Python: %d calls of apply, one at a time", 2000, 1.9, 0),
	poolRace("calls", "Python: map over %d items with chunksize=1", 5000, 2, 0),
	poolRace("map", "Python: map over %d integers", 1_000_000, 1.3, 0),
	poolRace("cpu", "Python: map of a CPU-bound function over %d items", 60, 0, -1),
	poolRace("arguments", "Python: %d NumPy arguments of 50 MB", 8, -1, 2),
	poolRace("results", "Python: %d NumPy results of 50 MB", 8, -1, 2),
	poolRace("shared", "Python: the same array of 50 MB in %d calls", 40, -1, 1),
	rayDuel.race("trip", "Ray's API: %d tasks, one at a time", 2000, nil),
	rayDuel.race("tasks", "Ray's API: %d small tasks at once", 10_000, nil),
	rayDuel.race("actor", "Ray's API: %d calls of one actor at once", 10_000, nil),
	rddDuel.race("words", "RDD API: word count of %d MiB", 64, inputs.WriteWords),
	rddDuel.race("pagerank", "RDD API: ten rounds of PageRank on %d links", 1_000_000, writeLinks),
	{
		name: "words", workload: "word count of %d MiB, with a mapper that counts its whole input in a table", size: 256,
		input: inputs.WriteWords, ours: mesh(script(countScript)),
		rivals: []entrant{
			{name: "GNU parallel", run: script(parallelCountScript), target: 1.1},
			duckDB(wordsQuery, asTotals, 0),
		},
	},
	{
		name: "sort", workload: "sort of %d lines of 100 bytes", size: 5_000_000,
		input: func(path string, n int, seed uint64) (inputs.Check, error) {
			return inputs.WriteLines(path, n, seed, inputs.Alphanumeric)
		},
		ours: mesh(script(sortScript)),
		rivals: []entrant{
			{name: "GNU sort", run: script("LC_ALL=C " + gnuSortScript), target: 0.7},
			{name: "GNU sort in C.UTF-8", run: script(gnuSortScript)},
			duckDB(sortQuery, asTotals, 0),
		},
	},
	{
		name: "sum", workload: "job file: sum by key over %d CSV rows with a quoted column", size: 5_000_000,
		input:  inputs.WriteSales,
		ours:   mesh(script(`printf %s '` + sumJob + `' >"$IN.yaml" && "$MESHNODE" run "$IN.yaml" --out "$OUT"`)),
		rivals: []entrant{duckDB(sumQuery, asTotals, 2)},
	},
	{
		name: "files", workload: "put of %d small files, and get at another node", size: 3000, input: inputs.WriteFiles,
		ours: mesh(script(`"$MESHNODE" put "$IN" "/$SEED" && "$MESHNODE" --dir "$OTHER_DIR" get "/$SEED" "$OUT"`)),
		rivals: []entrant{{name: "three cp -r and sync", target: 4,
			run: script(`cp -r "$IN" "$OUT.1" && cp -r "$OUT.1" "$OUT.2" && cp -r "$OUT.2" "$OUT" && sync`)}},
	},
	daskDuel.race("groupby", "Dask: mean by key over %d rows of Parquet", 12_000_000, nil),
	daskDuel.race("median", "Dask: median by key, which shuffles %d rows", 12_000_000, nil),
	daskDuel.race("join", "Dask: join of %d rows with a quarter as many, and a sum by key", 12_000_000, nil),
	reportRace,
	filterRace,
}

// spreadRace shows whether a second node speeds up a job on stored data.
var spreadRace = race{
	name: "spread", workload: "word count of a spread file of %d MiB with one copy; always with --scaling", size: 512, cpuBound: true,
	input: inputs.WordsFrom(10_000),
	ours: entrant{name: meshName, on: binary, prepare: store("--spread --copies 1"),
		run: script(strings.Replace(wordsScript, `--in "$IN"`, `--copies 1 --in "mesh:/$SEED"`, 1))},
}

// store returns the step that puts the input at /$SEED, with further flags of put.
func store(flags string) func(*lap) {
	return func(l *lap) { l.shell(`"$MESHNODE" put ` + flags + ` "$IN" "/$SEED"`) }
}

const (
	wordsScript = `"$MESHNODE" run --file "$BIN/map" --file "$BIN/reduce" --map exec:./map --reduce exec:./reduce \
		--in "$IN" --out "$OUT"`
	countScript = `"$MESHNODE" run --file "$BIN/count" --file "$BIN/reduce" --map exec:./count --reduce exec:./reduce \
		--in "$IN" --out "$OUT"`
	parallelCountScript = `parallel --will-cite -j "$WORKERS" --pipepart -a "$IN" --block -1 '"$BIN/count"' |
		LC_ALL=C sort --parallel="$WORKERS" -S 1G | "$BIN/reduce" >"$OUT"`
	sortScript    = `"$MESHNODE" sort "$IN" -o "$OUT"`
	gnuSortScript = `sort --parallel="$WORKERS" -S 1G "$IN" -o "$OUT"`
)

const sumJob = `stages:
  - name: totals
    in: {paths: in, format: {csv: {header: true, columns: [city, amount]}}}
    sum:
`

// poolRace returns a race of process pools. A negative target leaves that rival out.
func poolRace(name, workload string, size int, multiprocessing, ray float64) race {
	const program = "bench/rivals/pool_race.py"
	r := race{name: name, workload: workload, size: size, warm: true, ours: mesh(python(program, meshName, name))}
	for _, rival := range []entrant{{name: "multiprocessing", target: multiprocessing}, {name: "Ray", target: ray}} {
		rival.run = python(program, rival.name, name)
		if rival.target >= 0 {
			r.rivals = append(r.rivals, rival)
		}
	}
	return r
}

// duel is a Python program in bench/rivals whose first argument selects meshnode or one rival.
type duel struct {
	prefix, program string // the prefix is that of its races' names
	ours, theirs    string // the values of that argument
	rival           string
	target          float64
}

var (
	rayDuel  = duel{"ray-", "ray_race.py", "meshnode.ray", "ray", "Ray", 1}
	rddDuel  = duel{"rdd-", "rdd_race.py", "meshnode.spark", "pyspark", "PySpark", 0.5}
	daskDuel = duel{"", "dask_race.py", meshName, "distributed", "distributed", 1}
)

// race returns the race of one of the program's workloads. Input may be nil.
func (d duel) race(name, workload string, size int, input func(string, int, uint64) (inputs.Check, error)) race {
	program := "bench/rivals/" + d.program
	return race{
		name: d.prefix + name, workload: workload, size: size, input: input, warm: true,
		ours:   mesh(python(program, d.ours, name)),
		rivals: []entrant{{name: d.rival, run: python(program, d.theirs, name), target: d.target}},
	}
}
