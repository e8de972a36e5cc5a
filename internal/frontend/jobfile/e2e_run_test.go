//go:build e2e

package jobfile_test

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow/flowtest"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// drawLines draws lines that may be absent, identical, dominated by one key, or arbitrary, and may
// contain invalid UTF-8.
func drawLines(r *rapid.T, name string) []string {
	keys := []string{"a", "b", "", "\xff\xfd", "é", "10", "9", "-1"}
	if rapid.Bool().Draw(r, name+" has a giant") {
		keys = append(slices.Repeat([]string{"giant"}, 40), keys...)
	}
	line := rapid.Custom(func(r *rapid.T) string {
		return rapid.SampledFrom(keys).Draw(r, "key") + rapid.SampledFrom([]string{"", "\tx", "\t3", "\t\xc3", "\t7\t8"}).Draw(r, "value")
	})
	if rapid.IntRange(0, 4).Draw(r, name+" is of one line") == 0 {
		return slices.Repeat([]string{line.Draw(r, name)}, rapid.IntRange(1, 40).Draw(r, name+" times"))
	}
	return rapid.SliceOfN(line, 0, 50).Draw(r, name)
}

// sortedBy sorts lines as sort(1) does with the given options.
func sortedBy(lines []string, options ...string) []string {
	k, err := sortkey.Parse(options)
	if err != nil {
		panic(err) // the tests' options are valid
	}
	out := slices.Clone(lines)
	slices.SortStableFunc(out, func(a, b string) int { return bytes.Compare(k.Key([]byte(a)), k.Key([]byte(b))) })
	return out
}

// dealt returns lines in the order of a shuffle by key.
func dealt(lines []string, n int) []string {
	out := slices.Clone(lines)
	slices.SortStableFunc(out, func(a, b string) int {
		x, y := key(a), key(b)
		return cmp.Or(shuffle.PartitionOf([]byte(x), n)-shuffle.PartitionOf([]byte(y), n), cmp.Compare(x, y))
	})
	return out
}

func mapped(lines []string, do func(string) []string) (out []string) {
	for _, l := range lines {
		out = append(out, do(l)...)
	}
	return out
}

func upper(l string) []string { return []string{strings.ToUpper(l)} }

// innerJoin returns a row for each pair of lines with equal keys.
func innerJoin(x, y []string) (out []string) {
	for _, a := range x {
		for _, b := range y {
			if key(a) == key(b) {
				out = append(out, key(a)+"\t"+value(a)+"\t"+value(b))
			}
		}
	}
	return out
}

// leftJoin is innerJoin plus the unmatched lines of x.
func leftJoin(x, y []string) (out []string) {
	for _, a := range x {
		if rows := innerJoin([]string{a}, y); rows != nil {
			out = append(out, rows...)
		} else {
			out = append(out, key(a)+"\t"+value(a)+"\t-")
		}
	}
	return out
}

func indexed(lines []string) (out []string) {
	for i, l := range lines {
		out = append(out, fmt.Sprintf("%d\t%s", i, l))
	}
	return out
}

// counted returns the number of lines for each key.
func counted(lines []string) (out []string) {
	for _, l := range dealt(lines, 1) {
		if n := len(out); n > 0 && key(out[n-1]) == key(l) {
			count := 0
			_, _ = fmt.Sscan(value(out[n-1]), &count)
			out[n-1] = fmt.Sprintf("%s\t%d", key(l), count+1)
		} else {
			out = append(out, key(l)+"\t1")
		}
	}
	return out
}

func longest(lines []string) []string {
	if len(lines) == 0 {
		return nil
	}
	return []string{slices.MaxFunc(lines, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })}
}

// jobs are job files over the inputs x and y, with their expected results.
var jobs = []struct {
	stages string
	want   func(x, y []string) []string
}{
	{`
- {name: up, in: x, map: "func:upper"}
- {name: out, from: up, filter: "func:short"}`, func(x, _ []string) []string {
		return mapped(mapped(x, upper), func(l string) []string {
			if len(l) > 4 {
				return nil
			}
			return []string{l}
		})
	}},
	{`
- {name: two, in: x, steps: [{flatmap: "func:twice"}, {repartition: {partitions: 3, by_key: true}}]}`, func(x, _ []string) []string {
		return dealt(mapped(x, func(l string) []string { return []string{l, l} }), 3)
	}},
	{`
- name: counts
  in: x
  steps:
    - map: func:one
    - reduce: {program: "func:tally", combine: "func:tally", partitions: 3}`, func(x, _ []string) []string { return dealt(counted(x), 3) }},
	{`
- {name: ones, in: x, map: "func:one"}
- {name: sums, from: ones, sum: {partitions: 2}}
- {name: best, from: sums, top: {n: 3, by: "-k2,2nr -k1,1", separator: "\t"}}`, func(x, _ []string) []string {
		all := sortedBy(counted(x), "-t", "\t", "-k2,2nr", "-k1,1")
		return all[:min(3, len(all))]
	}},
	{`
- {name: left, in: x}
- {name: right, in: y}
- name: out
  from: [left, right]
  steps: [{join: {how: left, absent: "-", partitions: 3}}, {sort: {partitions: 2}}]`, func(x, y []string) []string { return sortedBy(leftJoin(x, y)) }},
	{`
- {name: left, in: x}
- {name: table, in: y}
- name: out
  from: [left, table]
  steps: [{join: {broadcast: true}}, {map: "func:upper"}, {index: 0}]
  beside: table`, func(x, y []string) []string { return indexed(mapped(innerJoin(x, y), upper)) }},
	// A diamond: both branches read one stage, which must stay unchanged.
	{`
- {name: all, in: [x, y]}
- {name: up, from: all, map: "func:upper"}
- {name: once, from: all, distinct: {partitions: 2}}
- {name: both, from: [up, once], union: }
- {name: out, from: both, steps: [{sort: -r}, {head: 7}]}`, func(x, y []string) []string {
		all := slices.Concat(x, y)
		both := sortedBy(append(mapped(all, upper), slices.Compact(sortedBy(all))...), "-r")
		return both[:min(7, len(both))]
	}},
	{`
- {name: all, in: [x, y]}
- {name: out, from: all, steps: [{coalesce: 2}, index, {map: "func:upper"}, count]}`, func(x, y []string) []string {
		return []string{fmt.Sprint(len(x) + len(y))}
	}},
	{`
- {name: out, in: x, steps: [{sort: {partitions: 3}}, {coalesce: 2}, {map: "func:upper"}]}`, func(x, _ []string) []string {
		return mapped(sortedBy(x), upper)
	}},
	{`
- {name: one, in: x, count: }
- {name: two, in: y, count: }
- {name: sum, from: [one, two], total: }`, func(x, y []string) []string { return []string{fmt.Sprint(len(x) + len(y))} }},
	{`
- {name: out, in: [y, x], steps: [distinct, index]}`, func(x, y []string) []string {
		return indexed(slices.Compact(sortedBy(slices.Concat(y, x))))
	}},
	{`
- {name: best, in: x, steps: [{aggregate: "func:most"}, {map: "func:upper"}]}`, func(x, _ []string) []string { return mapped(longest(x), upper) }},
	{`
- {name: groups, in: x, group: {separator: "|", order: -k2r, partitions: 2}}`, func(x, _ []string) []string {
		var out []string
		for _, l := range dealt(sortedBy(x, "-t", "\t", "-k1,1", "-k2r"), 2) {
			if n := len(out); n > 0 && key(out[n-1]) == key(l) {
				out[n-1] += "|" + value(l)
			} else {
				out = append(out, key(l)+"\t"+value(l))
			}
		}
		return out
	}},
	// A secondary sort: the program sees the lines of each key in order.
	{`
- {name: out, in: x, reduce: {program: "func:upper", key: "-k2,2", order: "-k1,1r", separator: "\t"}}`, func(x, _ []string) []string {
		return mapped(sortedBy(x, "-t", "\t", "-k2,2", "-k1,1r"), upper)
	}},
	{`
- {name: seen, in: y, sketch: {kind: bloom, capacity: 1000, rate: 0.0001, estimate: false}}
- {name: out, in: x, beside: seen, steps: [{op: sketch-filter}, {sort: }]}`, func(x, y []string) []string {
		return sortedBy(slices.DeleteFunc(slices.Clone(x), func(l string) bool {
			return !slices.ContainsFunc(y, func(m string) bool { return key(m) == key(l) })
		}))
	}},
	{`
- {name: big, in: x, sort: {by: "-n -s", partitions: 4}}
- {name: small, from: big, coalesce: 1}
- {name: out, from: [small, big], steps: [union, {sort: "-s -k1,1"}]}`, func(x, _ []string) []string {
		once := sortedBy(x, "-n", "-s")
		return sortedBy(slices.Concat(once, once), "-s", "-k1,1")
	}},
}

// TestJobs runs job files on random lines, and compares the results with references.
func TestJobs(t *testing.T) {
	t.Parallel()
	for _, job := range jobs {
		t.Run(strings.SplitN(strings.TrimSpace(job.stages), "\n", 2)[0], func(t *testing.T) {
			t.Parallel()
			rapid.Check(t, func(r *rapid.T) {
				spec, err := parseOn("stages:"+job.stages, files{"dir/x", "dir/y"})
				if err != nil {
					r.Fatal(err)
				}
				x, y := drawLines(r, "x"), drawLines(r, "y")
				spec.Split = rapid.Int64Range(10, 400).Draw(r, "split")
				result, err := flowtest.Run(spec, map[string]string{"dir/x": text(x), "dir/y": text(y)}, funcs)
				if err != nil {
					r.Fatalf("running %s: %v", outline(spec), err)
				}
				if want := text(job.want(x, y)); result.Text != want {
					r.Fatalf("%s gave\n%q, not\n%q", outline(spec), result.Text, want)
				}
			})
		})
	}
}
