package scale

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/meshnode/meshnode/bench/internal/inputs"
)

// workload is one case. Its scripts run on the client, with the variables of [trial.environ].
type workload struct {
	name  string
	title string  // in the chart
	about string  // with a verb for the size
	size  int     // at --scale 1, which takes 10 to 25 CPU seconds on one node
	aim   float64 // the speed-up on aimNodes

	// write writes the input's files into a directory, and returns the check of an answer.
	write func(t *trial, dir string, size int, seed uint64) inputs.Check
	// stored means that the files of $IN are put in the mesh, below /in.
	stored bool
	// warm adds a smaller input in $WARM and /warm, with other content so that no cache helps later.
	warm  bool
	tools map[string]string // the sources of the programs in $BIN

	script string // writes $OUT, and marks the part to measure as [timed] does
	rival  *rival
}

// rival is another system. Its scripts return once their daemons are starting.
type rival struct {
	name   string
	head   string // runs on the client's machine, whose address is $HEAD
	worker string // runs on each other machine, whose address is $ADDRESS
	script string // like that of a workload
}

const (
	meshName = "meshnode"
	aimNodes = 8
	// items is the number of commands or calls in the cases that only compute.
	items = 128
)

var workloads = []workload{
	{
		name: "each", title: "Shell commands", about: "each: 128 commands with a loop of %d steps",
		size: 1_000_000, aim: 6.5, write: writeSteps,
		script: timed(`"$MESHNODE" each "awk -f '$IN/spin.awk'" <"$IN/steps" >"$OUT"`),
	},
	{
		name: "pool", title: "Python pool", about: "Pool.map: 128 calls with a loop of %d steps, beside Ray",
		size: 1_300_000, aim: 6.5, write: writeSteps, script: pythonClient + "meshnode-pool", rival: &ray,
	},
	{
		name: "words", title: "Word count", about: "word count of %d MiB, with a partition for each node",
		size: 512, aim: 6, write: writeWords, stored: true,
		tools: map[string]string{"count": "bench/rivals/count.go", "reduce": "examples/wordcount/reduce.go"},
		script: timed(`"$MESHNODE" run --file "$BIN/count" --file "$BIN/reduce" --map exec:./count \
			--reduce exec:./reduce --partitions "$NODES" --in mesh:/in/words >"$OUT"`),
	},
	{
		name: "group", title: "SQL aggregates", about: "SQL: four aggregates by a key over %d rows of Parquet",
		size: 200_000_000, aim: 5, write: writeOrders, stored: true, warm: true, script: sqlScript(groupQuery),
	},
	{
		name: "join", title: "SQL join", about: "SQL: a join of %d rows with half as many, beside dask.distributed",
		size: 16_000_000, aim: 4, write: writeSales, stored: true, warm: true, script: sqlScript(joinQuery), rival: &dask,
	},
	{
		name: "sort-tree", title: "Sort into the mesh", about: "sort of %d lines of 100 random bytes into the tree",
		size: 7_680_000, aim: 2, write: writeLines, stored: true,
		script: timed(`"$MESHNODE" sort mesh:/in/lines -o mesh:/out`) + `"$MESHNODE" get /out "$OUT"`,
	},
	{
		name: "sort-local", title: "Sort into one local file", about: "sort of %d such lines into one local file",
		size: 7_680_000, aim: 1.2, write: writeLines, stored: true,
		script: timed(`"$MESHNODE" sort mesh:/in/lines -o "$OUT"`),
	},
}

const (
	pythonClient = `exec "$PYTHON" bench/rivals/scale.py `
	rayStart     = `"$PYTHON" -m ray.scripts.scripts start --node-ip-address "$ADDRESS" --disable-usage-stats \
		--object-store-memory 100000000 `
)

var (
	ray = rival{
		name:   "Ray",
		head:   rayStart + `--head --num-cpus 0 --include-dashboard false`,
		worker: rayStart + `--address "$HEAD:6379" --num-cpus 1`,
		script: pythonClient + "ray-pool",
	}
	dask = rival{
		name: "Dask",
		head: `"$PYTHON" -m distributed.cli.dask_scheduler --host "$HEAD" --no-dashboard &`,
		worker: `"$PYTHON" -m distributed.cli.dask_worker "$HEAD:8786" --host "$ADDRESS" --nthreads 1 --no-nanny \
			--no-dashboard --memory-limit 0 --preload dask.dataframe &`,
		script: pythonClient + "dask-join",
	}
)

// spinProgram prints its argument, and the sum of the remainders by 7 of all smaller numbers.
const spinProgram = `BEGIN { n = ARGV[1] + 0; for (i = 0; i < n; i++) sum += i % 7; printf "%d\t%.0f\n", n, sum }`

// writeSteps writes spinProgram, and a different argument for each item.
func writeSteps(t *trial, dir string, size int, _ uint64) inputs.Check {
	t.Must(inputs.WriteNested(filepath.Join(dir, "spin.awk"), []byte(spinProgram)))
	want := map[string]int64{}
	t.Must(inputs.WriteFile(filepath.Join(dir, "steps"), items, func(line []byte, i int) []byte {
		steps := size + i
		rounds, rest := steps/7, steps%7
		want[strconv.Itoa(steps)] = int64(21*rounds + rest*(rest-1)/2)
		return fmt.Appendln(line, steps)
	}))
	return inputs.CheckTotals(want, 1)
}

func writeWords(t *trial, dir string, mib int, seed uint64) inputs.Check {
	check, err := inputs.WordsFrom(100_000)(filepath.Join(dir, "words"), mib, seed)
	t.Must(err)
	return check
}

func writeLines(t *trial, dir string, lines int, seed uint64) inputs.Check {
	check, err := inputs.WriteLines(filepath.Join(dir, "lines"), lines, seed, inputs.AnyBytes())
	t.Must(err)
	return check
}

// These return the tables of the join. They have verbs for a seed, the number of people, and that of sales.
const (
	peopleQuery = `SELECT hash(%[1]d + i) AS person, (hash(i, 7) %% 100)::INT AS region FROM range(%[2]d) t(i)`
	salesQuery  = `SELECT hash(%[1]d + (hash(i) %% %[2]d)::BIGINT) AS person, (hash(%[1]d + i, 4) %% 90000)::INT AS price
		FROM range(%[3]d) t(i)`
)

// table returns the quoted path of a table in a local directory or one of the mesh.
func table(dir, name string) string { return inputs.SQLString(dir + "/" + name + ".parquet") }

func groupQuery(dir string) string { return fmt.Sprintf(inputs.ReportQuery, table(dir, "orders")) }

func joinQuery(dir string) string {
	return fmt.Sprintf(`SELECT region, count(*) AS sales, sum(price) AS total FROM %s JOIN %s USING (person)
		GROUP BY region ORDER BY region`, table(dir, "sales"), table(dir, "people"))
}

// sqlScript returns a script that runs a query on the smaller input to start the workers, and then times it.
func sqlScript(query func(dir string) string) string {
	const command = `"$MESHNODE" sql --format csv -o "%s" "%s"`
	return fmt.Sprintf(command, "$OUT.warm", query("mesh://warm")) + timed(fmt.Sprintf(command, "$OUT", query("mesh://in")))
}

func writeOrders(t *trial, dir string, rows int, seed uint64) inputs.Check {
	t.copyTo(table(dir, "orders"), fmt.Sprintf(inputs.OrdersQuery, seed, rows))
	return t.answerOf(groupQuery(dir))
}

func writeSales(t *trial, dir string, rows int, seed uint64) inputs.Check {
	people := max(1, rows/2)
	t.copyTo(table(dir, "people"), fmt.Sprintf(peopleQuery, seed, people))
	t.copyTo(table(dir, "sales"), fmt.Sprintf(salesQuery, seed, people, rows))
	return t.answerOf(joinQuery(dir))
}

// answerOf returns a check that wants DuckDB's answer to a query.
func (t *trial) answerOf(query string) inputs.Check {
	path := filepath.Join(t.Dir, "answer.csv")
	t.copyTo(inputs.SQLString(path), query)
	same := inputs.SameAsFirst()
	t.Must(same(path))
	return same
}

// copyTo makes DuckDB write a query's result to a quoted path, in the format of its extension. It takes one
// core, so that another run of the suite can measure meanwhile.
func (t *trial) copyTo(path, query string) {
	cmd := exec.CommandContext(t.Context(), t.python, "bench/rivals/duckdb_race.py", "COPY ("+query+") TO "+path)
	cmd.Env = append(cmd.Environ(), "WORKERS=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("running DuckDB with %s: %w\n%s", t.python, err, out)
	}
}
