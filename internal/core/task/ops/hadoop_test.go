package ops

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// hadoopParts runs the operation and simulates the shuffle of its output.
func hadoopParts(t *testing.T, args, in string, n int) []string {
	t.Helper()
	pairs := run(t, "hadoop", args, task(in))
	r := record.NewReader(record.Pairs, strings.NewReader(pairs))
	parts := make([][]record.Record, n)
	for {
		rec, err := r.Next()
		if err != nil {
			break
		}
		p := shuffle.PartitionOf(rec.Key, n)
		parts[p] = append(parts[p], rec.Clone())
	}
	out := make([]string, n)
	for p, list := range parts {
		slices.SortStableFunc(list, record.Compare)
		for _, rec := range list {
			out[p] += string(rec.Value) + "\n"
		}
	}
	return out
}

// TestHadoopSecondarySort sorts by year and then by descending temperature, and compares each
// partition with GNU sort.
func TestHadoopSecondarySort(t *testing.T) {
	var in strings.Builder
	for i := range 500 {
		fmt.Fprintf(&in, "%d.%d\tstation%d\n", 1900+i*7%10, i*i%90-40, i)
	}
	const n = 3
	parts := hadoopParts(t, `{"partition":"-k1,1n","sort":"-k1,1 -k2,2nr","within":".","partitions":3}`, in.String(), n)
	years := map[string]int{}
	var all string
	for p, text := range parts {
		all += text
		cmd := exec.Command("sort", "-s", "-t.", "-k1,1", "-k2,2nr")
		cmd.Env, cmd.Stdin = []string{"LC_ALL=C"}, strings.NewReader(text)
		want, err := cmd.Output()
		if err != nil {
			needs.NotRun(t, "sort(1) is not installed")
		}
		if string(want) != text {
			t.Errorf("partition %d differs from the order of GNU sort", p)
		}
		for line := range strings.Lines(text) {
			if at, seen := years[line[:4]]; seen && at != p {
				t.Fatalf("the year %s appears in partitions %d and %d", line[:4], at, p)
			}
			years[line[:4]] = p
		}
	}
	if got, want := sortedLines(all), sortedLines(in.String()); got != want {
		t.Error("lines were lost or changed")
	}
}

func sortedLines(text string) string {
	lines := strings.SplitAfter(text, "\n")
	slices.Sort(lines)
	return strings.Join(lines, "")
}

func TestHadoopKeys(t *testing.T) {
	for _, c := range []struct{ name, args, in, want string }{
		{"the whole key as bytes", `{"partitions":1}`, "b\t1\na b\t2\na\t3\na\t1\nnone\n", "a\t3\na\t1\na b\t2\nb\t1\nnone\n"},
		{"two fields", `{"fields":2,"partitions":1}`, "a\t2\tx\na\t1\ty\na\t10\tz\nshort\n", "a\t1\ty\na\t10\tz\na\t2\tx\nshort\n"},
		{"another separator", `{"separator":"::","fields":2,"partitions":1}`, "b::1::x::y\na::2::\n", "a::2\t\nb::1\tx::y\n"},
		{"between", `{"separator":".","between":",","partitions":1}`, "b.1\na.2\n", "a,2\nb,1\n"},
		{"numbers", `{"sort":"-n","partitions":1}`, "10\tx\n9\ty\n-1\tz\n", "-1\tz\n9\ty\n10\tx\n"},
	} {
		if got := hadoopParts(t, c.args, c.in, 1)[0]; got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	for _, bad := range []string{`{}`, `{"partitions":5000}`, `{"partitions":1,"partition":"1,1"}`,
		`{"partitions":1,"sort":"-k0"}`, `{"partitions":1,"partition":"-k0"}`} {
		if Check("hadoop", []byte(bad)) == nil {
			t.Errorf("%s was accepted", bad)
		}
	}
}

// TestHadoopHash checks that partitions match Java's. The hash of "polygenelubricants" is the
// smallest int32.
func TestHadoopHash(t *testing.T) {
	var buf []byte
	for _, c := range []struct {
		key  string
		n    int
		want int
	}{{"", 7, 0}, {"a", 1000, 97}, {"hello", 1000, 99162322 % 1000}, {"polygenelubricants", 1000, 0}} {
		h := Hadoop{Partitions: c.n}
		if got := h.partitionOf([]byte(c.key), &buf); got != c.want {
			t.Errorf("%q goes to partition %d of %d, want %d", c.key, got, c.n, c.want)
		}
	}
}

func TestRoutes(t *testing.T) {
	for _, n := range []int{1, 2, 7, 4096} {
		for p, key := range routesTo(n) {
			if got := shuffle.PartitionOf(key, n); got != p {
				t.Fatalf("the route to partition %d of %d leads to %d", p, n, got)
			}
		}
	}
}
