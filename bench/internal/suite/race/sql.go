package race

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/bench/internal/inputs"
)

// These are DuckDB's forms of the dataflows. Each has a verb for its input.
const (
	linesTable = `read_csv(%s, header=false, delim='\t', quote='', columns={'line': 'VARCHAR'})`
	wordsQuery = `SELECT word, count(*) FROM (SELECT unnest(string_split(line, ' ')) AS word FROM ` + linesTable +
		`) GROUP BY word`
	sortQuery = `SELECT line FROM ` + linesTable + ` ORDER BY line`
	sumQuery  = `SELECT city, sum(amount) FROM read_csv(%s, header=true) GROUP BY city`
)

// Options of DuckDB's COPY.
const (
	asTotals  = `FORMAT csv, HEADER false, DELIMITER '\t', QUOTE ''`
	asCSV     = `FORMAT csv`
	asParquet = `FORMAT parquet`
)

const (
	sqlTarget = 1.8
	// sqlPause is a user's time for thought. It exceeds the 30 s for which a node keeps any idle worker.
	sqlPause = 33 * time.Second
)

var (
	reportRace = sqlRace("report", "four aggregates by a key", inputs.ReportQuery, inputs.FilterQuery)
	filterRace = sqlRace("filter", "a filter and a sum", inputs.FilterQuery, inputs.ReportQuery)

	pausedSQLRaces = []race{withPause(reportRace), withPause(filterRace)}
)

// spreadSQLRace shows whether a second node speeds up a query.
var spreadSQLRace = race{
	name: "sql-spread", workload: "sql-report on a spread table of %d rows with one copy; always with --scaling",
	size: 100_000_000, cpuBound: true, generate: orders(inputs.ReportQuery), ours: meshSQL(inputs.ReportQuery, "--spread --copies 1"),
}

// sqlRace times a user's second query on a table. The earlier one has started the nodes' workers.
func sqlRace(name, workload, query, earlier string) race {
	ours := meshSQL(query, "")
	put := ours.prepare
	ours.prepare = func(l *lap) {
		put(l)
		l.query(earlier)
		l.awaitJobs(l.submitter())
		l.Must(os.Remove(l.out))
	}
	return race{
		name: "sql-" + name, workload: "SQL: " + workload + " over %d rows of stored Parquet, after another query",
		size: 40_000_000, generate: orders(query), ours: ours, rivals: []entrant{duckDB(query, asCSV, sqlTarget)},
	}
}

func withPause(r race) race {
	r.name += "-pause"
	r.workload += " and --pause"
	r.paused = true
	return r
}

// orders returns a generator of the table, whose check wants DuckDB's answer to a query.
func orders(query string) func(*lap) inputs.Check {
	return func(l *lap) inputs.Check {
		l.copyTo(l.in, fmt.Sprintf(inputs.OrdersQuery, l.seed>>16, l.size), asParquet)
		l.copyTo(l.out, fmt.Sprintf(query, inputs.SQLString(l.in)), asCSV)
		same := inputs.SameAsFirst()
		l.Must(same(l.out))
		return same
	}
}

// meshSQL returns the entrant that queries the input, which it first stores with the given flags of put.
func meshSQL(query, putFlags string) entrant {
	e := mesh(func(l *lap) float64 { return l.query(query) })
	e.prepare = store(putFlags)
	return e
}

// query runs "meshnode sql" on the stored input, and returns its seconds.
func (l *lap) query(query string) float64 {
	table := inputs.SQLString(fmt.Sprintf("mesh://%d", l.seed))
	_, seconds := l.shell(`exec "$MESHNODE" sql --format csv -o "$OUT" "$1"`, fmt.Sprintf(query, table))
	return seconds
}

// duckDB returns the rival of a meshnode command. Both are timed with the start of their processes.
func duckDB(query, options string, target float64) entrant {
	return entrant{name: "DuckDB", target: target, run: func(l *lap) float64 {
		whole, statement := l.copyTo(l.out, fmt.Sprintf(query, inputs.SQLString(l.in)), options)
		l.add("Query", "s", statement)
		return whole
	}}
}

// copyTo makes DuckDB write a query's result. It returns the seconds of the process and of the statement.
func (l *lap) copyTo(path, query, options string) (whole, statement float64) {
	text := fmt.Sprintf("COPY (%s) TO %s (%s)", query, inputs.SQLString(path), options)
	out, whole := l.shell(`exec "$PYTHON" bench/rivals/duckdb_race.py "$1"`, text)
	statement, err := strconv.ParseFloat(out, 64)
	l.Must(err)
	return whole, statement
}
