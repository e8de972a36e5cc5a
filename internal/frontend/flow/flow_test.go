//go:build e2e

package flow_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/internal/frontend/flow/flowtest"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// table is the content of one input file.
type table struct {
	lines []string
	open  bool // the last line has no newline
}

func (x table) text() string {
	if len(x.lines) == 0 {
		return ""
	}
	text := strings.Join(x.lines, "\n") + "\n"
	if x.open && x.lines[len(x.lines)-1] != "" {
		text = strings.TrimSuffix(text, "\n")
	}
	return text
}

// keyed draws lines with a key and an optional value. They may be absent, identical, dominated by
// one key, or arbitrary, and may contain invalid UTF-8.
func keyed(r *rapid.T, name string) table {
	keys := []string{"a", "b", "b\x00", "", "\xff\xfe", "é", "10", "9", "-1"}
	if rapid.IntRange(0, 3).Draw(r, name+" has a giant") == 0 {
		keys = append(slices.Repeat([]string{"giant"}, 60), keys...)
	}
	values := []string{"", "\tx", "\t", "\t3", "\t\xc3", "\t7\t8", "\tlong" + strings.Repeat("g", 70)}
	line := rapid.Custom(func(r *rapid.T) string {
		return rapid.SampledFrom(keys).Draw(r, "key") + rapid.SampledFrom(values).Draw(r, "value")
	})
	x := table{open: rapid.Bool().Draw(r, name+" lacks its last newline")}
	switch rapid.IntRange(0, 5).Draw(r, name+" is") {
	case 0:
	case 1:
		x.lines = slices.Repeat([]string{line.Draw(r, name)}, rapid.IntRange(1, 40).Draw(r, name+" repeated"))
	default:
		x.lines = rapid.SliceOfN(line, 0, 60).Draw(r, name)
	}
	return x
}

// runHere runs stages over tables, with a random split size.
func runHere(r *rapid.T, stages []api.StageSpec, tables map[string]table) flowtest.Result {
	r.Helper()
	inputs := map[string]string{}
	for name, x := range tables {
		inputs[name] = x.text()
	}
	job := api.JobSpec{Stages: stages, Split: rapid.Int64Range(20, 500).Draw(r, "split")}
	result, err := flowtest.Run(job, inputs, nil)
	if err != nil {
		r.Fatalf("running %v: %v", names(stages), err)
	}
	if parts := strings.Join(result.Parts, ""); parts != result.Text {
		r.Fatalf("the parts are %q, but the whole result is %q", parts, result.Text)
	}
	return result
}

func names(stages []api.StageSpec) (out []string) {
	for _, s := range stages {
		out = append(out, s.Name)
	}
	return out
}

func source(input string) api.StageSpec { return api.StageSpec{Inputs: []string{input}} }

// want compares a result with the expected lines.
func want(r *rapid.T, result flowtest.Result, lines []string) {
	r.Helper()
	if text := (table{lines: lines}).text(); result.Text != text {
		r.Fatalf("got %q, want %q", result.Text, text)
	}
}

func key(line string) string { k, _, _ := strings.Cut(line, "\t"); return k }

func value(line string) string { _, v, _ := strings.Cut(line, "\t"); return v }

// inPartitions returns lines in the order of a stable shuffle by key.
func inPartitions(lines []string, partitions int, key func(string) string) []string {
	out := slices.Clone(lines)
	slices.SortStableFunc(out, func(a, b string) int {
		x, y := key(a), key(b)
		p := shuffle.PartitionOf([]byte(x), partitions) - shuffle.PartitionOf([]byte(y), partitions)
		return cmp.Or(p, cmp.Compare(x, y))
	})
	return out
}

// firsts returns the first line of each run of equal keys.
func firsts(lines []string, key func(string) string) (out []string) {
	for i, l := range lines {
		if i == 0 || key(l) != key(lines[i-1]) {
			out = append(out, l)
		}
	}
	return out
}

func partitions(r *rapid.T) int { return rapid.IntRange(1, 5).Draw(r, "partitions") }

// check runs a property over random tables.
func check(t *testing.T, one func(r *rapid.T, x table)) {
	t.Helper()
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) { one(r, keyed(r, "input")) })
}

func TestCount(t *testing.T) {
	check(t, func(r *rapid.T, x table) {
		want(r, runHere(r, flow.Count("n", source("x")), map[string]table{"x": x}), []string{strconv.Itoa(len(x.lines))})
	})
}

func TestTotalAndSum(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		numbers := rapid.SliceOfN(rapid.IntRange(-1000, 1000), 0, 60).Draw(r, "numbers")
		var plain, of table
		total, sums := 0, map[string]int{}
		for i, n := range numbers {
			k := fmt.Sprint("k", i%7, "\xff")
			plain.lines = append(plain.lines, strconv.Itoa(n))
			of.lines = append(of.lines, k+"\t"+strconv.Itoa(n))
			sums[k] += n
			total += n
		}
		in := map[string]table{"plain": plain, "of": of}
		if result := runHere(r, flow.Total("t", source("plain")), in); len(numbers) > 0 {
			want(r, result, []string{strconv.Itoa(total)})
		} else {
			want(r, result, nil)
		}
		var lines []string
		for k, n := range sums {
			lines = append(lines, k+"\t"+strconv.Itoa(n))
		}
		p := partitions(r)
		want(r, runHere(r, flow.Sum("s", source("of"), p), in), inPartitions(lines, p, key))
	})
}

func TestDistinct(t *testing.T) {
	check(t, func(r *rapid.T, x table) {
		p, in := partitions(r), map[string]table{"x": x}
		itself := func(l string) string { return l }
		want(r, runHere(r, flow.Distinct("d", source("x"), nil, p), in), firsts(inPartitions(x.lines, p, itself), itself))
		options := []string{"-t", "\t", "-k1,1"}
		by := encoded(r, append(options, "-u"))
		want(r, runHere(r, flow.Distinct("d", source("x"), options, p), in), firsts(inPartitions(x.lines, p, by), by))
	})
}

// encoded returns the key function for sort(1) options.
func encoded(r *rapid.T, options []string) func(string) string {
	k, err := sortkey.Parse(options)
	if err != nil {
		r.Fatal(err)
	}
	return func(line string) string { return string(k.Key([]byte(line))) }
}

// orders draws sort(1) options.
func orders(r *rapid.T) []string {
	return rapid.SampledFrom([][]string{nil, {"-r"}, {"-n"}, {"-k1,1", "-s"}, {"-t", "\t", "-k2,2nr", "-k1,1"}, {"-u", "-k1,1n"}, {"-u"}}).Draw(r, "options")
}

// ordered sorts lines as sort(1) does.
func ordered(r *rapid.T, lines, options []string) []string {
	by := encoded(r, options)
	out := slices.Clone(lines)
	slices.SortStableFunc(out, func(a, b string) int { return cmp.Compare(by(a), by(b)) })
	if slices.Contains(options, "-u") {
		out = firsts(out, by)
	}
	return out
}

func TestSortHere(t *testing.T) {
	check(t, func(r *rapid.T, x table) {
		o := orders(r)
		stages, err := flow.SortLines(flow.Sorting{Name: "s", Source: source("x"), Partitions: partitions(r)}, o)
		if err != nil {
			r.Fatal(err)
		}
		want(r, runHere(r, stages, map[string]table{"x": x}), ordered(r, x.lines, o))
	})
}

func TestTop(t *testing.T) {
	check(t, func(r *rapid.T, x table) {
		o, n := orders(r), rapid.IntRange(1, 12).Draw(r, "n")
		stages, err := flow.Top("t", source("x"), o, int64(n))
		if err != nil {
			r.Fatal(err)
		}
		all := ordered(r, x.lines, o)
		want(r, runHere(r, stages, map[string]table{"x": x}), all[:min(n, len(all))])
	})
}

func TestHead(t *testing.T) {
	check(t, func(r *rapid.T, x table) {
		n := rapid.IntRange(1, 12).Draw(r, "n")
		want(r, runHere(r, flow.Head("h", source("x"), int64(n)), map[string]table{"x": x}), x.lines[:min(n, len(x.lines))])
	})
}

func TestNumber(t *testing.T) {
	check(t, func(r *rapid.T, x table) {
		var lines []string
		for i, l := range x.lines {
			lines = append(lines, strconv.Itoa(i-3)+"\t"+l)
		}
		want(r, runHere(r, flow.Number("n", source("x"), -3), map[string]table{"x": x}), lines)
	})
}

func TestRepartition(t *testing.T) {
	check(t, func(r *rapid.T, x table) {
		p, in := partitions(r), map[string]table{"x": x}
		byKey := runHere(r, flow.Repartition("r", source("x"), p, true), in)
		want(r, byKey, inPartitions(x.lines, p, key))
		result := runHere(r, flow.Repartition("r", source("x"), p, false), in)
		got := strings.SplitAfter(result.Text, "\n")
		all := strings.SplitAfter(x.text(), "\n")
		if x.open && len(x.lines) > 0 && !strings.HasSuffix(x.text(), "\n") {
			all[len(all)-1] += "\n"
			all = append(all, "")
		}
		slices.Sort(got)
		slices.Sort(all)
		if !slices.Equal(got, all) || len(result.Parts) != p {
			r.Fatalf("%d parts of %q, not %d of %q", len(result.Parts), got, p, all)
		}
		for _, part := range result.Parts {
			if n := strings.Count(part, "\n"); n > len(x.lines)/p+tasksOf(result) {
				r.Fatalf("a part of %d lines, of %d lines in %d parts", n, len(x.lines), p)
			}
		}
	})
}

// tasksOf returns the number of tasks in the first stage.
func tasksOf(result flowtest.Result) int { return result.Manifest.Stages[0].Tasks }

func TestGroup(t *testing.T) {
	check(t, func(r *rapid.T, x table) {
		p, in, bar := partitions(r), map[string]table{"x": x}, "|"
		plain := runHere(r, flow.Group("g", source("x"), flow.Grouping{Separator: &bar, Partitions: p}), in)
		want(r, plain, joined(inPartitions(x.lines, p, key), value))
		whole := runHere(r, flow.Group("g", source("x"), flow.Grouping{Separator: &bar, Partitions: 1, Order: []string{"-k2,2r"}}), in)
		descending := slices.Clone(x.lines)
		by := encoded(r, []string{"-t", "\t", "-k1,1", "-k2,2r"})
		slices.SortStableFunc(descending, func(a, b string) int { return cmp.Compare(by(a), by(b)) })
		want(r, whole, joined(descending, value))
		arrays := runHere(r, flow.Group("g", source("x"), flow.Grouping{Lossy: true, Partitions: p}), in)
		for line := range strings.Lines(arrays.Text) {
			var list []string
			if err := json.Unmarshal([]byte(value(line)), &list); err != nil || len(list) == 0 {
				r.Fatalf("the line %q has no list: %v", line, err)
			}
		}
	})
}

// joined joins the values of each key with bars.
func joined(lines []string, value func(string) string) (out []string) {
	for i, l := range lines {
		if i > 0 && key(l) == key(lines[i-1]) {
			out[len(out)-1] += "|" + value(l)
		} else {
			out = append(out, key(l)+"\t"+value(l))
		}
	}
	return out
}

func TestJoin(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		in := map[string]table{"x": keyed(r, "left"), "y": keyed(r, "right")}
		how := rapid.SampledFrom([]string{"", "inner", "left", "right", "outer"}).Draw(r, "how")
		p := partitions(r)
		sides := []api.StageSpec{source("x"), source("y")}
		want(r, runHere(r, flow.Join("j", sides, how, "?", p), in), inPartitions(joinedBy(how, in["x"].lines, in["y"].lines), p, key))
		if how == "right" || how == "outer" {
			return
		}
		small := api.StageSpec{Name: "small", Inputs: []string{"y"}}
		stages := append([]api.StageSpec{small}, flow.Lookup("j", source("x"), "small", how, "?")...)
		want(r, runHere(r, stages, in), lookedUp(how, in["x"].lines, in["y"].lines))
	})
}

// joinedBy is a naive reference for joins.
func joinedBy(how string, x, y []string) (out []string) {
	out = lookedUp("", x, y)
	lacks := func(of []string, k string) bool {
		return !slices.ContainsFunc(of, func(l string) bool { return key(l) == k })
	}
	for _, l := range x {
		if (how == "left" || how == "outer") && lacks(y, key(l)) {
			out = append(out, key(l)+"\t"+value(l)+"\t?")
		}
	}
	for _, l := range y {
		if (how == "right" || how == "outer") && lacks(x, key(l)) {
			out = append(out, key(l)+"\t?\t"+value(l))
		}
	}
	return out
}

// lookedUp joins each line of x with the lines of y that have its key.
func lookedUp(how string, x, y []string) (out []string) {
	for _, l := range x {
		found := false
		for _, m := range y {
			if key(m) == key(l) {
				out, found = append(out, key(l)+"\t"+value(l)+"\t"+value(m)), true
			}
		}
		if !found && how == "left" {
			out = append(out, key(l)+"\t"+value(l)+"\t?")
		}
	}
	return out
}

func TestUnionAndCoalesce(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		in := map[string]table{"x": keyed(r, "one"), "y": keyed(r, "other")}
		n := rapid.IntRange(1, 4).Draw(r, "parts")
		x, y := source("x"), source("y")
		x.Name, y.Name = "one", "other"
		result := runHere(r, []api.StageSpec{x, y, {Name: "u", From: []string{"one", "other"}, Width: -n}}, in)
		want(r, result, slices.Concat(in["x"].lines, in["y"].lines))
		if len(result.Parts) > n {
			r.Fatalf("%d parts, at most %d", len(result.Parts), n)
		}
	})
}

func TestSketch(t *testing.T) {
	check(t, func(r *rapid.T, x table) {
		in := map[string]table{"x": x}
		counts := runHere(r, flow.Sketch("s", source("x"), map[string]any{"kind": "countmin", "width": 1000, "depth": 4}, true, []string{"a", "giant"}), in)
		var lines []string
		for _, k := range []string{"a", "giant"} {
			n := 0
			for _, l := range x.lines {
				if key(l) == k {
					n++
				}
			}
			lines = append(lines, k+"\t"+strconv.Itoa(n))
		}
		want(r, counts, lines)
		distinct := map[string]bool{}
		for _, l := range x.lines {
			distinct[key(l)] = true
		}
		want(r, runHere(r, flow.Sketch("s", source("x"), map[string]any{"kind": "hll", "precision": 14}, true, nil), in), []string{strconv.Itoa(len(distinct))})
	})
}

func TestSortRecordsHere(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		records := rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 6, 6), 0, 60).Draw(r, "records")
		in := map[string]string{"x": string(bytes.Join(records, nil))}
		stages, err := flow.SortFixed(flow.Sorting{Name: "s", Source: source("x"), Partitions: partitions(r)}, sortkey.Fixed{Size: 6, Offset: 2, Length: 3})
		if err != nil {
			r.Fatal(err)
		}
		result, err := flowtest.Run(api.JobSpec{Stages: stages, Split: 40}, in, nil)
		if err != nil {
			r.Fatal(err)
		}
		slices.SortStableFunc(records, func(a, b []byte) int { return bytes.Compare(a[2:5], b[2:5]) })
		if all := string(bytes.Join(records, nil)); result.Text != all {
			r.Fatalf("got %q, not %q", result.Text, all)
		}
	})
}

// TestNames checks that a source keeps its name, and that other stages are named after the result.
func TestNames(t *testing.T) {
	named := api.StageSpec{Name: "lines", Inputs: []string{"x"}}
	sorted, err := flow.SortLines(flow.Sorting{Name: "s", Source: named, Partitions: 3}, nil)
	if err != nil {
		t.Fatal(err)
	}
	top, err := flow.Top("t", source("x"), nil, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		stages []api.StageSpec
		want   string
	}{
		{flow.Count("n", named), "[lines n]"},
		{sorted, "[s-sample s-splitters lines s]"},
		{flow.Number("n", source("x"), 0), "[n-counts n]"},
		{flow.Join("j", []api.StageSpec{named, source("y")}, "", "", 1), "[lines j-side2 j]"},
		{top, "[t-split t]"},
		{[]api.StageSpec{flow.Header("h", source("x"), 0)}, "[h]"},
	} {
		if got := fmt.Sprint(names(test.stages)); got != test.want {
			t.Errorf("the stages are %s, not %s", got, test.want)
		}
	}
}
