package ops

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/sketch"
)

var sketchArguments = []string{
	`{"kind": "hll", "precision": 4}`, `{"kind": "hll", "precision": 10}`, `{"kind": "bloom", "capacity": 50, "rate": 0.1}`, `{"kind": "bloom", "capacity": 1}`,
	`{"kind": "countmin", "width": 7, "depth": 3}`, `{"kind": "countmin", "width": 1, "depth": 1}`,
}

// TestSketchesMerge checks that merged sketches equal the sketch of all keys, for any split and
// merge order.
func TestSketchesMerge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		args := rapid.SampledFrom(sketchArguments).Draw(t, "args")
		var all string
		var parts []string
		for range rapid.IntRange(1, 5).Draw(t, "parts") {
			in := framed(record.Lines, drawLines(t, "lines", false, wordValue)...)
			all += in
			parts = append(parts, run(t, "sketch", args, task(in)))
		}
		want := run(t, "sketch", args, task(all))
		cut := rapid.IntRange(0, len(parts)).Draw(t, "cut")
		merge := func(parts []string) string { return run(t, "sketch-merge", nil, task(strings.Join(parts, ""))) }
		shuffled := rapid.Permutation(parts).Draw(t, "order")
		for _, got := range []string{merge(parts), merge(shuffled), merge([]string{merge(parts[:cut]), merge(parts[cut:])})} {
			if got != want {
				t.Fatalf("%s of %q: %q, want %q", args, all, got, want)
			}
		}
		if !strings.Contains(args, "countmin") { // set sketches ignore duplicates and order
			doubled := linesOf(all + all)
			slices.Reverse(doubled)
			if got := run(t, "sketch", args, task(strings.Join(append(doubled, ""), "\n"))); got != want && all != "" {
				t.Fatalf("%s of %q twice: %q, want %q", args, all, got, want)
			}
		}
	})
}

// TestDistinctKeys compares the estimates with the exact counts.
func TestDistinctKeys(t *testing.T) {
	for _, n := range []int{0, 1, 10, 1000, 30_000, 200_000} {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, "user-%d\tx\nuser-%d\n", i, i)
		}
		for args, within := range map[string]float64{
			`{"kind": "hll"}`: 5 * 1.04 / math.Sqrt(1<<14), `{"kind": "hll", "precision": 10}`: 5 * 1.04 / math.Sqrt(1<<10),
			`{"kind": "bloom", "capacity": 200000}`: 0.01,
		} {
			text := run(t, "sketch-estimate", nil, task(run(t, "sketch", args, task(b.String()))))
			got, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
			if err != nil || math.Abs(got-float64(n)) > within*float64(n) {
				t.Errorf("%s of %d: %q, %v", args, n, text, err)
			}
		}
	}
}

func TestBloomFilter(t *testing.T) {
	const n = 20_000
	var in, others, some strings.Builder
	for i := range n {
		fmt.Fprintf(&in, "key-%d\n", i)
		fmt.Fprintf(&others, "other-%d\tvalue\n", i)
		if i%100 == 0 {
			fmt.Fprintf(&some, "key-%d\tvalue\n", i)
		}
	}
	filter := run(t, "sketch", fmt.Sprintf(`{"kind": "bloom", "capacity": %d, "rate": 0.02}`, n), task(in.String()))
	if got := run(t, "sketch-filter", nil, task(some.String()).beside(filter)); got != some.String() {
		t.Errorf("the filter dropped added keys: got %d of %d bytes", len(got), some.Len())
	}
	rate := float64(strings.Count(run(t, "sketch-filter", nil, task(others.String()).beside(filter)), "\n")) / n
	if rate < 0.01 || rate > 0.03 {
		t.Errorf("false-positive rate is %g, want 0.02", rate)
	}
	if got := run(t, "sketch-estimate", `{"keys": ["key-7", "surely not"]}`, task(filter)); got != "key-7\ttrue\nsurely not\tfalse\n" {
		t.Errorf("%q", got)
	}
	if got := run(t, "sketch-filter", nil, task(some.String()).beside("")); got != "" {
		t.Errorf("an empty filter passed %q", got)
	}
	full := run(t, "sketch", `{"kind": "bloom", "capacity": 1, "rate": 0.5}`, task(in.String()))
	if _, err := try("sketch-estimate", nil, task(full)); err == nil || !strings.Contains(err.Error(), "full") {
		t.Errorf("%v", err)
	}
}

// TestCountMin checks that no count is too low and few exceed the error bound.
func TestCountMin(t *testing.T) {
	const n, width = 1000, 256
	var in strings.Builder
	var names []string
	total := 0
	for i := range n {
		names = append(names, fmt.Sprintf("k%d", i))
		in.WriteString(strings.Repeat(names[i]+"\n", i%10+1))
		total += i%10 + 1
	}
	s := run(t, "sketch", fmt.Sprintf(`{"kind": "countmin", "width": %d}`, width), task(in.String()))
	high := 0
	for i, r := range parsed(t, record.Lines, run(t, "sketch-estimate", SketchEstimate{Keys: names}, task(s))) {
		got, err := strconv.Atoi(string(r.Value))
		if err != nil || string(r.Key) != names[i] || got < i%10+1 {
			t.Fatalf("%q, %v: it occurs %d times", r, err, i%10+1)
		}
		if float64(got) > float64(i%10+1)+math.E/width*float64(total) {
			high++
		}
	}
	if high > n/100 {
		t.Errorf("%d of %d counts are higher than they should be", high, n)
	}
	full, err := sketch.Parse([]byte("\x01\x03\x00\x00\x00\x01" + strings.Repeat("\xff", 8))) // one counter, at its limit
	if err != nil {
		t.Fatal(err)
	}
	full.Add([]byte("k"))
	if got := full.(*sketch.CountMin).Count([]byte("k")); got != math.MaxUint64 {
		t.Errorf("a full counter wrapped to %d", got)
	}
}

func TestIncompatibleSketches(t *testing.T) {
	of := func(args string) string { return run(t, "sketch", args, task("a\n")) }
	two := of(sketchArguments[0]) + of(sketchArguments[1])
	for _, c := range []struct {
		name, args string
		t          Task
		want       string
	}{
		{"sketch-merge", "", task(two), "record 2: the sketch has another kind or size"},
		{"sketch-merge", "", task(of(sketchArguments[2]) + of(sketchArguments[4])), "another kind or size"},
		{"sketch-merge", "", task(of(sketchArguments[4]) + of(`{"kind": "countmin", "width": 8, "depth": 3}`)), "another kind or size"},
		{"sketch-merge", "", task(pairs), "not a sketch"},
		{"sketch-merge", "", task(framed(record.Pairs, pair("hll", "\x02\x01\x00\x00\x00\x04"))), "version 2"},
		{"sketch-estimate", "", task(of(sketchArguments[4])), "name them in keys"},
		{"sketch-estimate", `{"keys": ["a"]}`, task(of(sketchArguments[0])), "leave keys out"},
		{"sketch-filter", "", task("a\n").beside(of(sketchArguments[0])), "only bloom"},
	} {
		if _, err := try(c.name, c.args, c.t); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// TestSketchBytesAreFixed pins the encoding, on which nodes of all versions must agree.
func TestSketchBytesAreFixed(t *testing.T) {
	for i, want := range []string{
		"01010000000400000000000000010200000000000000", "0102000000038000401000801203",
		"01030000000200000000000000000000000000000001000000000000000100000000000000010000000000000002000000000000000000000000000000000000000000000001",
	} {
		args := []string{`{"kind": "hll", "precision": 4}`, `{"kind": "bloom", "capacity": 5, "rate": 0.1}`, `{"kind": "countmin", "width": 4, "depth": 2}`}[i]
		if got := fmt.Sprintf("%x", parsed(t, record.Pairs, run(t, "sketch", args, task("a\nb\nc\n")))[0].Value); got != want {
			t.Errorf("%s: %s, want %s", args, got, want)
		}
	}
}

// FuzzSketch checks that any sketch that parses can be queried and encodes to the same bytes.
func FuzzSketch(f *testing.F) {
	for _, args := range sketchArguments {
		f.Add(parsed(f, record.Pairs, run(f, "sketch", args, task("a\nb\n")))[0].Value)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := sketch.Parse(data)
		if err != nil {
			return
		}
		if back := s.Append(nil); !bytes.Equal(back, data) {
			t.Fatalf("%x came back as %x", data, back)
		}
		if d, ok := s.(interface{ Distinct() (uint64, error) }); ok {
			_, _ = d.Distinct()
		}
		if err := sketch.Merge(s, s); err != nil {
			t.Fatal(err)
		}
		s.Add(data)
	})
}
