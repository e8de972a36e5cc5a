package ops

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// drawRecords draws records of either format, and also returns their encoding.
func drawRecords(t *rapid.T, sorted bool) (f record.Format, name string, all []record.Record, stream string) {
	if rapid.Bool().Draw(t, "lines") {
		all = drawLines(t, "records", sorted, wordValue)
		return record.Lines, "lines", all, framed(record.Lines, all...)
	}
	any := rapid.StringOfN(rapid.SampledFrom([]rune{0, '\t', '\n', 'a', 'b', 'é'}), 0, 3, -1)
	all = rapid.SliceOfN(rapid.Custom(func(t *rapid.T) record.Record {
		return record.Record{Key: []byte(any.Draw(t, "key")), Order: []byte(any.Draw(t, "order")), Value: []byte(any.Draw(t, "value"))}
	}), 0, 30).Draw(t, "pairs")
	if sorted {
		slices.SortStableFunc(all, record.Compare)
	}
	return record.Pairs, "pairs", all, framed(record.Pairs, all...)
}

// TestSelection compares head, count, distinct and sample with loops over slices.
func TestSelection(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f, name, all, stream := drawRecords(t, true)
		args := func(more string) string { return fmt.Sprintf(`{"format": %q%s}`, name, more) }

		n := rapid.IntRange(1, 40).Draw(t, "n")
		if got, want := run(t, "head", args(fmt.Sprintf(`, "n": %d`, n)), task(stream)), framed(f, all[:min(n, len(all))]...); got != want {
			t.Fatalf("head %d: %q, want %q", n, got, want)
		}
		if got := run(t, "count", args(""), task(stream)); got != fmt.Sprintln(len(all)) {
			t.Fatalf("count: %q of %d", got, len(all))
		}
		var first []record.Record
		for i, r := range all {
			if i == 0 || string(r.Key) != string(all[i-1].Key) {
				first = append(first, r)
			}
		}
		if got, want := run(t, "distinct", args(""), task(stream)), framed(f, first...); got != want {
			t.Fatalf("distinct: %q, want %q", got, want)
		}
		for fraction, want := range map[string]string{"0": "", "1": stream} {
			if got := run(t, "sample", args(`, "fraction": `+fraction), task(stream)); got != want {
				t.Fatalf("sample %s: %q, want %q", fraction, got, want)
			}
		}
		if got := run(t, "cat", nil, task(stream, "x", stream)); got != stream+"x"+stream {
			t.Fatalf("cat: %q", got)
		}
	})
}

func TestSample(t *testing.T) {
	const n = 100_000
	var b strings.Builder
	for i := range n {
		fmt.Fprintln(&b, i)
	}
	given := task(b.String())
	sampled := func(args string, index int, seed byte) string {
		again := given
		again.Streams[0] = strings.NewReader(b.String())
		again.Index, again.Seed[0] = index, seed
		return run(t, "sample", args, again)
	}
	one := sampled(`{"fraction": 0.1}`, 0, 1)
	if got := float64(strings.Count(one, "\n")); math.Abs(got-n*0.1) > 5*math.Sqrt(n*0.1*0.9) {
		t.Errorf("%g records of %d at 0.1", got, n)
	}
	if sampled(`{"fraction": 0.1}`, 0, 1) != one {
		t.Error("the same input and seed gave a different sample")
	}
	for what, other := range map[string]string{
		"task": sampled(`{"fraction": 0.1}`, 1, 1), "input": sampled(`{"fraction": 0.1}`, 0, 2), "seed": sampled(`{"fraction": 0.1, "seed": 7}`, 0, 1),
	} {
		if other == one {
			t.Errorf("another %s gives the same sample", what)
		}
	}
	if more := sampled(`{"fraction": 0.2}`, 0, 1); !containsAll(more, one) {
		t.Error("a larger sample does not contain the smaller one")
	}
	// Results are compared between nodes, so the selection must never change.
	if got := run(t, "sample", `{"fraction": 0.3, "seed": 1}`, task("0\n1\n2\n3\n4\n5\n6\n7\n8\n9\n")); got != goldenSample {
		t.Errorf("%q, want %q", got, goldenSample)
	}
}

const goldenSample = "2\n6\n"

func containsAll(all, some string) bool {
	has := map[string]bool{}
	for _, l := range linesOf(all) {
		has[l] = true
	}
	return !slices.ContainsFunc(linesOf(some), func(l string) bool { return !has[l] })
}

// TestNumber numbers the lines of several tasks, using the output of count.
func TestNumber(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tasks := rapid.IntRange(1, 4).Draw(t, "tasks")
		from := rapid.Int64Range(-5, 5).Draw(t, "from")
		var counts, want, got strings.Builder
		var inputs []string
		next := from
		for range tasks {
			all := drawLines(t, "lines", false, wordValue)
			inputs = append(inputs, framed(record.Lines, all...))
			counts.WriteString(run(t, "count", nil, task(inputs[len(inputs)-1])))
			for _, r := range all {
				fmt.Fprintf(&want, "%d\t%s", next, record.Lines.Append(nil, r))
				next++
			}
		}
		for i, in := range inputs {
			one := task(in).beside(counts.String())
			one.Index, one.Tasks = i, tasks
			got.WriteString(run(t, "number", fmt.Sprintf(`{"from": %d}`, from), one))
		}
		if got.String() != want.String() {
			t.Fatalf("%q, want %q", got.String(), want.String())
		}
	})
	for _, c := range []struct{ beside, want string }{
		{"3\n", "counted 3"}, {"2\n2\n", "2 tasks"}, {"", "0 tasks"}, {"x\n", "not a count"}, {"-1\n", "not a count"}, {"2\t1\n", "not a count"},
	} {
		if _, err := try("number", nil, task("a\nb\n").beside(c.beside)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.beside, err, c.want)
		}
	}
}

func TestUnsorted(t *testing.T) {
	for _, name := range []string{"distinct", "sum", "group"} {
		if _, err := try(name, nil, task("b\t1\na\t2\n")); err == nil || !strings.Contains(err.Error(), "record 2") ||
			!strings.Contains(err.Error(), "sorted by key") {
			t.Errorf("%s: %v", name, err)
		}
	}
	for i, in := range [][]string{{"b\na\n", "b\n"}, {"c\n", "b\na\n"}} {
		if _, err := try("join", nil, task(in...)); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("stream %d, record 2", i+1)) {
			t.Errorf("join: %v", err)
		}
	}
}
