package race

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
}

// entrant is a shell script that does a race's work. Its environment has:
//
//   - MESHNODE, the binary, and MESHNODE_DIR and OTHER_DIR, the directories of two nodes;
//   - IN and OUT, the paths of the input and the answer;
//   - SIZE, SEED and WORKERS;
//   - PYTHON, and BIN, a directory with the word count's map and reduce.
type entrant struct {
	name   string
	script string
	// selfTimed means that the script prints its time in seconds, which excludes its start-up.
	selfTimed bool
	// target is the largest acceptable ratio of meshnode's time to this rival's. Zero means none.
	target float64
}

const (
	meshName    = "meshnode"
	oneNodeName = "one node"
	// scalingEfficiency is the smallest acceptable speedup per node.
	scalingEfficiency = 0.85
)

// rivals returns the entrants that compete with the mesh.
func (o options) rivals(r race) []entrant {
	switch {
	case o.alone:
		return nil
	case o.scaling:
		one := r.mesh
		one.name, one.target = oneNodeName, 1/(scalingEfficiency*float64(o.nodes))
		return []entrant{one}
	}
	return r.rivals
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
		mesh: mesh(`"$MESHNODE" run --file "$BIN/map" --file "$BIN/reduce" --map exec:./map --reduce exec:./reduce --in "$IN" --out "$OUT"`),
		rivals: []entrant{
			{name: "GNU parallel", target: 1.1,
				script: `parallel --will-cite -j "$WORKERS" --pipepart -a "$IN" --block -1 "$BIN/map" | sort -s -t '	' -k 1,1 | "$BIN/reduce" >"$OUT"`},
			duckDB("words", 0),
		},
	},
	{
		name: "sort", workload: "sort of %d lines of 100 bytes", size: 5_000_000, input: writeLines,
		mesh: mesh(`"$MESHNODE" sort "$IN" -o "$OUT"`),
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
