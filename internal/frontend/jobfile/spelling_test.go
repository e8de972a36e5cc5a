package jobfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/frontend/flow/flowtest"
	"github.com/meshnode/meshnode/protocol"
)

// runChecked returns the rows of a job's result, joined by blanks, or the error of a task or of the whole job.
func runChecked(t *testing.T, stages string, split int64, in map[string]string) (rows string, err error) {
	t.Helper()
	spec, err := parseTables(stages, in)
	if err != nil {
		t.Fatal(err)
	}
	spec.Split = split
	result, err := flowtest.Run(spec, in, funcs)
	if err != nil {
		return "", err
	}
	counters := func() []protocol.Counter { return result.Counters }
	for _, p := range spec.Programs() {
		if err := ops.CheckInput(p.Func, []byte(p.Args), ops.Evidence{Counters: counters, Keys: p.Keys}); err != nil {
			return "", err
		}
	}
	return strings.Join(strings.Split(strings.TrimSpace(result.Text), "\n")[1:], " "), nil
}

// TestSpellingsAreRefusedWhereverTheyAre gives two rows to a job, in one file or in two. Without a type it
// must fail, and with the type it must give the result by value.
func TestSpellingsAreRefusedWhereverTheyAre(t *testing.T) {
	const (
		latest = "top: {n: 1, by: k desc}, select: id"
		groups = "aggregate: {by: k, count}, select: count"
		unique = "distinct: k, count"
		join   = "join: {on: k}, count"
	)
	for _, c := range []struct{ first, second, kind, steps, want string }{
		{"2024-01-01T10:00:00Z", "2024-01-01T10:00:00.250Z", "timestamp", latest, "2"},
		{"2024-01-01 9:30:00", "2024-01-01 10:15:00", "timestamp", latest, "2"},
		{"2024-01-01T08:00:00", "2024-01-01 20:00:00", "timestamp", "sort: {by: k, partitions: 2}, select: id", "1 2"},
		{"2024-01-01T18:00:00+09:00", "2024-01-01T10:00:00-05:00", "timestamp", "aggregate: {max: k}", "2024-01-01 15:00:00"},
		{"2024-01-01T18:00:00+09:00", "2024-01-01T09:00:00Z", "timestamp", groups, "2"},
		{"2024-01-01T10:00:00.5", "2024-01-01T10:00:00.500", "timestamp", join, "4"},
		{"9:45", "10:15", "time", "where: k > '10:00', select: id", "2"},
		{"10:00", "10:00:00", "time", "where: k = '10:00', select: id", "1 2"},
		{"10", "N/A", "text", "sort: k, select: id", "1 2"},
		{`"9,200"`, `"10,000"`, `"number 1,234.5"`, latest, "2"},
		{`"9,5"`, `"10,5"`, `"number 1.234,5"`, latest, "2"},
		{"31/01/2024", "01/02/2024", "date DD/MM/YYYY", latest, "2"},
		{"Oslo", "Oslo ", "text", groups, "1 1"},
		{"Z\u00fcrich", "Zu\u0308rich", "text", join, "2"},
		{"1", "1.0", "number", groups, "2"},
		{"0", "-0", "number", unique, "1"},
		{"1.0", "1.00", "number", join, "4"},
		{"true", "True", "boolean", groups, "2"},
		{"007", "7", "text", groups, "1 1"},
		{"007", "7", "text", join, "2"},
		{"1.10", "1.1", "text", unique, "2"},
	} {
		in := map[string]string{
			"a.csv": "id,k\n1," + c.first + "\n", "b.csv": "id,k\n2," + c.second + "\n",
			"both.csv": "id,k\n1," + c.first + "\n2," + c.second + "\n",
		}
		for paths, split := range map[string]int64{"both.csv": 1 << 20, "[a.csv, b.csv]": 7} {
			job := func(options string) string {
				source := fmt.Sprintf("{paths: %s, format: {csv: {%s}}}", paths, options)
				if c.steps == join {
					return fmt.Sprintf("[{name: a, in: %s}, {name: b, in: %[1]s}, {name: j, from: [a, b], steps: [%s]}]", source, join)
				}
				return fmt.Sprintf("[{name: s, in: %s, steps: [%s]}]", source, c.steps)
			}
			if _, err := runChecked(t, job("header: true"), split, in); !strings.Contains(fmt.Sprint(err), "text") {
				t.Errorf("%v in %s: got %v", c, paths, err)
			}
			if got, err := runChecked(t, job("types: {k: "+c.kind+"}"), split, in); got != c.want || err != nil {
				t.Errorf("%v in %s with its type: got %q and %v", c, paths, got, err)
			}
		}
	}
}

func TestConsistentSpellingsAreAccepted(t *testing.T) {
	in := map[string]string{
		"a.csv": "zip,price,at,name\n007,1.0,2024-01-01T10:00:00,007\n",
		"b.csv": "zip,price,at,name\n120,2.25,2024-01-01T10:00:00.250000,Bond\n",
	}
	const steps = "where: name < M, aggregate: {by: [zip, price, at], count}, distinct: [zip, price, at], sort: at desc, select: zip"
	if got, err := runChecked(t, "[{name: s, in: [a.csv, b.csv], steps: ["+steps+"]}]", 7, in); got != "120 007" || err != nil {
		t.Errorf("got %q and %v", got, err)
	}
}

// TestTablesAsPeopleSaveThem requires the clean file's result, or an error that names the cause.
func TestTablesAsPeopleSaveThem(t *testing.T) {
	const (
		clean = "city,amount\nOslo,9200\nZürich,10000\n"
		rows  = "Zürich,10000 Oslo,9200"
	)
	for _, c := range []struct{ old, changed, want string }{
		{"\n", "\r\n", rows},
		{"\n", "\r", rows},
		{"0\n", "0\n  \n,\n", rows},
		{",", "; ", rows},
		{"Oslo", `"Old" Oslo`, `Zürich,10000 """Old"" Oslo",9200`},
		{"9200", `"9,200"`, "thousands separator"},
		{"9200", `"9200,5"`, "decimal comma"},
		{"9200", "n/a", `nulls: "n/a"`},
		{"ü", "\xfc", "encoding: windows-1252"},
	} {
		in := map[string]string{"a.csv": strings.ReplaceAll(clean, c.old, c.changed)}
		got, err := runChecked(t, "[{name: s, in: a.csv, sort: amount desc}]", 1<<20, in)
		if got != c.want && !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q: got %q and %v, want %s", in["a.csv"], got, err, c.want)
		}
	}
}

func TestARowOfTotalsIsNoData(t *testing.T) {
	for _, pairs := range []int{1, 10_000} { // the end of a large file is searched first
		text := "id,city,n\n" + strings.Repeat("1,Oslo,1\n2,Rome,2\n", pairs) + fmt.Sprintf("Total,,%d\n", 3*pairs)
		in := map[string]string{"t.csv": text}
		job := func(condition string) string {
			return fmt.Sprintf("[{name: s, in: t.csv, steps: [{where: %q}, {aggregate: {sum: n}}]}]", condition)
		}
		if _, err := parseTables(job("n > 0"), in); !strings.Contains(fmt.Sprint(err), `add where: "id != 'Total'"`) {
			t.Errorf("%d pairs: got %v", pairs, err)
		}
		for _, condition := range []string{"id != 'Total'", "city is not null"} {
			if got, err := runChecked(t, job(condition), 1<<20, in); err != nil || got != fmt.Sprint(3*pairs) {
				t.Errorf("%d pairs, %s: got %q, %v", pairs, condition, got, err)
			}
		}
	}
}
