package race

import "github.com/meshnode/meshnode/bench/internal/cluster"

// race is a workload and the programs that compete on it.
type race struct {
	name     string
	workload string // a description, with a verb for the size
	size     int    // at --scale 1
	// input writes a new input to the path $IN, and returns the check of an answer at $OUT. It is nil
	// if the scripts make their own input and report a wrong answer by their exit status.
	input  func(path string, size int, seed uint64) (check, error)
	mesh   entrant
	rivals []entrant
	// cpuBound means that the race measures scaling, with or without --scaling.
	cpuBound bool
}

// entrant is a shell script that does a race's work. Its environment has:
//
//   - MESHNODE, the binary, and MESHNODE_DIR and OTHER_DIR, the directories of two nodes;
//   - IN and OUT, the paths of the input and the answer;
//   - SIZE, SEED and WORKERS;
//   - PYTHON, and BIN, a directory with the programs map, reduce and burn.
type entrant struct {
	name   string
	script string
	// selfTimed means that the script prints its time in seconds, which excludes its start-up.
	selfTimed bool
	// target is the largest acceptable ratio of meshnode's time to this rival's. Zero means none.
	target float64
	// slack is the number of seconds by which meshnode may be slower, whatever the ratio.
	slack float64
}

const (
	meshName    = "meshnode"
	oneNodeName = "one node"
	// scalingEfficiency is the smallest acceptable speedup per node.
	scalingEfficiency = 0.85
)

// of returns the options with the defaults of a race.
func (o options) of(r race) options {
	o.scaling = o.scaling || r.cpuBound
	if o.nodes == 0 {
		o.nodes = 2
		if o.link > 0 && !o.scaling {
			o.nodes = 3
		}
	}
	return o
}

// entrants returns the mesh, followed by its rivals.
func (o options) entrants(r race) []entrant {
	o = o.of(r)
	one := r.mesh
	one.name = oneNodeName
	switch {
	case o.alone:
		return []entrant{r.mesh}
	case o.scaling && (o.link == 0 || r.cpuBound && o.link >= cluster.Gbit):
		one.target = 1 / (scalingEfficiency * float64(o.nodes))
	case o.link > 0:
		one.target, one.slack = linkTarget, linkSlack
	default:
		return append([]entrant{r.mesh}, r.rivals...)
	}
	return []entrant{r.mesh, one}
}

func mesh(script string) entrant { return entrant{name: meshName, script: script} }

func duckDB(workload string, target float64) entrant {
	return entrant{name: "DuckDB", script: `"$PYTHON" bench/rivals/duckdb_race.py ` + workload, selfTimed: true, target: target}
}

// pools returns a race of process pools. A negative target leaves that rival out.
func pools(name, workload string, size int, multiprocessing, ray float64) race {
	pool := func(kind string, target float64) entrant {
		return entrant{name: kind, script: `"$PYTHON" bench/rivals/pool_race.py ` + kind + " " + name, selfTimed: true, target: target}
	}
	r := race{name: name, workload: workload, size: size, mesh: pool(meshName, 0)}
	for _, rival := range []entrant{pool("multiprocessing", multiprocessing), pool("Ray", ray)} {
		if rival.target >= 0 {
			r.rivals = append(r.rivals, rival)
		}
	}
	return r
}

const (
	wordsScript = `"$MESHNODE" run --file "$BIN/map" --file "$BIN/reduce" --map exec:./map --reduce exec:./reduce --in "$IN" --out "$OUT"`
	sortScript  = `"$MESHNODE" sort "$IN" -o "$OUT"`
)

const sumJob = `stages:
  - name: totals
    in: {paths: in, format: {csv: {header: true, columns: [city, amount]}}}
    sum:
`

var races = []race{
	{
		name: "commands", workload: "%d times /bin/true with each", size: 5000,
		mesh:   mesh(`seq "$SIZE" | "$MESHNODE" each /bin/true`),
		rivals: []entrant{{name: "xargs", script: `seq "$SIZE" | xargs -n 1 -P "$WORKERS" /bin/true`, target: 1.5}},
	},
	pools("apply", "Python: %d calls of apply, one at a time", 2000, 1.9, 0),
	pools("calls", "Python: map over %d items with chunksize=1", 5000, 2, 0),
	pools("map", "Python: map over %d integers", 1_000_000, 1.3, 0),
	pools("cpu", "Python: map of a CPU-bound function over %d items", 60, 0, -1),
	pools("arguments", "Python: %d NumPy arguments of 50 MB", 8, -1, 2),
	pools("results", "Python: %d NumPy results of 50 MB", 8, -1, 2),
	pools("shared", "Python: the same array of 50 MB in %d calls", 40, -1, 1),
	rddRace("words", "RDD API: word count of %d MiB", 64, writeWords),
	rddRace("pagerank", "RDD API: ten rounds of PageRank on %d links", 1_000_000, writeLinks),
	{
		name: "words", workload: "word count of %d MiB, with a mapper that counts in a hash table", size: 256, input: writeWords,
		mesh: mesh(wordsScript),
		rivals: []entrant{
			{name: "GNU parallel", target: 1.1,
				script: `parallel --will-cite -j "$WORKERS" --pipepart -a "$IN" --block -1 '"$BIN/map" | sort -S 500M | "$BIN/reduce"' |
					sort --parallel="$WORKERS" -S 1G | "$BIN/reduce" >"$OUT"`},
			duckDB("words", 0),
		},
	},
	{
		name: "sort", workload: "sort of %d lines of 100 bytes", size: 5_000_000,
		input: func(path string, n int, seed uint64) (check, error) { return writeLines(path, n, seed, alphanumeric) },
		mesh:  mesh(sortScript),
		rivals: []entrant{
			{name: "GNU sort", script: `sort --parallel="$WORKERS" -S 1G "$IN" -o "$OUT"`, target: 0.7},
			duckDB("sort", 0),
		},
	},
	{
		name: "sum", workload: "job file: sum by key over a CSV file of %d rows", size: 5_000_000, input: writeSales,
		mesh:   mesh(`printf %s '` + sumJob + `' >"$IN.yaml" && "$MESHNODE" run "$IN.yaml" --out "$OUT"`),
		rivals: []entrant{duckDB("sum", 2.5)},
	},
	{
		name: "files", workload: "put of %d small files, and get at another node", size: 3000, input: writeFiles,
		mesh: mesh(`"$MESHNODE" put "$IN" "/$SEED" && "$MESHNODE" --dir "$OTHER_DIR" get "/$SEED" "$OUT"`),
		rivals: []entrant{{name: "three cp -r and sync", target: 4,
			script: `cp -r "$IN" "$OUT.1" && cp -r "$OUT.1" "$OUT.2" && cp -r "$OUT.2" "$OUT" && sync`}},
	},
}
