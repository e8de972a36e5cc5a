package jobfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/frontend/flow/flowtest"
	"github.com/meshnode/meshnode/protocol"
)

// runWithWarnings returns the rows of a job's result, joined by blanks, and its warnings.
func runWithWarnings(t *testing.T, stages string, split int64, in map[string]string) (rows, warnings string) {
	t.Helper()
	spec, err := parseTables(stages, in)
	if err != nil {
		t.Fatal(err)
	}
	spec.Split = split
	result, err := flowtest.Run(spec, in, funcs)
	if err != nil {
		t.Fatal(err)
	}
	counters := func() []protocol.Counter { return result.Counters }
	for _, p := range spec.Programs() {
		warnings += strings.Join(ops.Warnings(p.Func, []byte(p.Args), ops.Evidence{Counters: counters, Keys: p.Keys}), "\n")
	}
	return strings.Join(strings.Split(strings.TrimSpace(result.Text), "\n")[1:], " "), warnings
}

// TestSpellingsWarnWhereverTheyAre gives two rows to a job, in one file or in two. Without a type it
// must warn, and with the type it must give the result by value and no warning.
func TestSpellingsWarnWhereverTheyAre(t *testing.T) {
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
			if _, warnings := runWithWarnings(t, job("header: true"), split, in); !strings.Contains(warnings, "types") {
				t.Errorf("%v in %s: got the warnings %q", c, paths, warnings)
			}
			if got, warnings := runWithWarnings(t, job("types: {k: "+c.kind+"}"), split, in); got != c.want || warnings != "" {
				t.Errorf("%v in %s with its type: got %q and the warnings %q", c, paths, got, warnings)
			}
		}
	}
}

func TestConsistentSpellingsDoNotWarn(t *testing.T) {
	in := map[string]string{
		"a.csv": "zip,price,at,name\n007,1.0,2024-01-01T10:00:00,007\n",
		"b.csv": "zip,price,at,name\n120,2.25,2024-01-01T10:00:00.250000,Bond\n",
	}
	const steps = "where: name < M, aggregate: {by: [zip, price, at], count}, distinct: [zip, price, at], sort: at desc, select: zip"
	if got, warnings := runWithWarnings(t, "[{name: s, in: [a.csv, b.csv], steps: ["+steps+"]}]", 7, in); got != "120 007" || warnings != "" {
		t.Errorf("got %q and the warnings %q", got, warnings)
	}
}
