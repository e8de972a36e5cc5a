package shuffle

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// TestPartitionOfIsFixed pins the hash, on which nodes of all versions must agree.
func TestPartitionOfIsFixed(t *testing.T) {
	long := strings.Repeat("meshnode ", 100)
	for _, c := range []struct {
		key        string
		partitions int
		want       int
	}{
		{"", 1, 0}, {"anything", 1, 0}, {"", 7, 1}, {"a", 7, 1}, {"b", 7, 2}, {"the", 16, 1},
		{"the", 4096, 2865}, {"\x00", 10, 7}, {"\x00\x00", 10, 7}, {"\xff\xfe", 1000, 552}, {long, 4096, 3417},
	} {
		if got := PartitionOf([]byte(c.key), c.partitions); got != c.want {
			t.Errorf("PartitionOf(%.20q, %d) = %d, want %d", c.key, c.partitions, got, c.want)
		}
	}
}

func TestPartitionOfSpreads(t *testing.T) {
	const keys, partitions = 1 << 16, 64
	var counts [partitions]int
	for i := range keys {
		counts[PartitionOf(fmt.Appendf(nil, "key-%d", i*64), partitions)]++
	}
	mean := keys / partitions
	if least, most := slices.Min(counts[:]), slices.Max(counts[:]); least < mean*8/10 || most > mean*12/10 {
		t.Errorf("partitions hold %d to %d keys, about %d expected", least, most, mean)
	}
}

// TestPartitionersAreFixed pins the other partitioners for the same reason.
func TestPartitionersAreFixed(t *testing.T) {
	splitters := [][]byte{[]byte("b"), []byte("m"), []byte("m"), []byte("m"), []byte("x")}
	ranges, err := NewRange(splitters)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		key, order string
		ranged     int
		spread     []int // for each of five tasks
	}{
		{"", "", 0, []int{0, 0, 0, 0, 0}},
		{"b", "", 1, []int{0, 0, 1, 1, 1}},
		{"b\x00", "", 1, []int{1, 1, 1, 1, 1}},
		{"m", "", 4, []int{1, 2, 3, 3, 4}},
		{"m", "1", 4, []int{4, 4, 4, 4, 4}},
		{"x", "", 5, []int{4, 4, 5, 5, 5}},
		{"\xff", "", 5, []int{5, 5, 5, 5, 5}},
	} {
		if got := ranges.of([]byte(c.key), []byte(c.order), 0, 6); got != c.ranged {
			t.Errorf("Range of %q = %d, want %d", c.key, got, c.ranged)
		}
		for task, want := range c.spread {
			s, err := NewSpread(splitters, task, len(c.spread))
			if err != nil {
				t.Fatal(err)
			}
			if got := s.of([]byte(c.key), []byte(c.order), 0, 6); got != want {
				t.Errorf("Spread of %q in task %d = %d, want %d", c.key, task, got, want)
			}
		}
	}
	for j, want := range []int{2, 3, 0, 1, 2} {
		if got := (Deal{Task: 6}).of(nil, nil, j, 4); got != want {
			t.Errorf("Deal of record %d = %d, want %d", j, got, want)
		}
	}
}

func TestErrorsOfPartitioners(t *testing.T) {
	unsorted := [][]byte{[]byte("b"), []byte("a")}
	if _, err := NewRange(unsorted); !errors.Is(err, ErrSplitters) {
		t.Error(err)
	}
	if _, err := NewSpread(unsorted, 0, 1); !errors.Is(err, ErrSplitters) {
		t.Error(err)
	}
	for _, c := range [][2]int{{-1, 1}, {1, 1}, {0, 0}} {
		if _, err := NewSpread(nil, c[0], c[1]); err == nil {
			t.Errorf("task %d of %d was accepted", c[0], c[1])
		}
	}
}

func drawSplitters(t *rapid.T, most int) [][]byte {
	out := rapid.SliceOfN(keys(), 0, most).Draw(t, "splitters")
	slices.SortFunc(out, bytes.Compare)
	return out
}

// partitioners draws any partitioner for n partitions.
func partitioners(n int) *rapid.Generator[Partitioner] {
	return rapid.Custom(func(t *rapid.T) Partitioner {
		tasks := rapid.IntRange(1, 10).Draw(t, "tasks")
		task := rapid.IntRange(0, tasks-1).Draw(t, "task")
		switch rapid.IntRange(0, 4).Draw(t, "kind") {
		case 0:
			return nil
		case 1:
			return Deal{Task: task}
		case 2:
			r, err := NewRange(drawSplitters(t, n-1))
			if err != nil {
				t.Fatal(err)
			}
			return r
		case 3:
			s, err := NewSpread(drawSplitters(t, n-1), task, tasks)
			if err != nil {
				t.Fatal(err)
			}
			return s
		default:
			return Hash{}
		}
	})
}

// TestConcatenatedRangesAreSorted range-partitions skewed records in many map tasks, and merges
// each partition in task order. The result must be a stable sort of all records.
func TestConcatenatedRangesAreSorted(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.SampledFrom(formats).Draw(t, "format")
		splitters := drawSplitters(t, 12)
		n, tasks := len(splitters)+1, rapid.IntRange(1, 20).Draw(t, "tasks")
		spread := rapid.Bool().Draw(t, "spread")
		var all []framed
		pieces := make([][]io.Reader, n)
		for task := range tasks {
			c := Config{Format: f, Partitions: n}
			if spread {
				s, err := NewSpread(splitters, task, tasks)
				if err != nil {
					t.Fatal(err)
				}
				c.Partition = s
			} else {
				r, err := NewRange(splitters)
				if err != nil {
					t.Fatal(err)
				}
				c.Partition = r
			}
			data := records(f, 15).Draw(t, "data")
			all = append(all, mustCutUp(t, f, data)...)
			s := NewSorter(dir, c)
			if _, err := s.Write(data); err != nil {
				t.Fatal(err)
			}
			for p, r := range s.Partitions() {
				piece, err := io.ReadAll(r)
				if err != nil {
					t.Fatal(err)
				}
				pieces[p] = append(pieces[p], bytes.NewReader(piece))
			}
			s.Close()
		}
		var got bytes.Buffer
		for _, p := range pieces {
			if err := mergeIn(dir, &got, f, p); err != nil {
				t.Fatal(err)
			}
		}
		if want := joined(sorted(all)); got.String() != want {
			t.Fatalf("got  %q\nwant %q", got.String(), want)
		}
	})
}

// TestSpreadBalances uses one dominant key, with the exact quantiles as splitters.
func TestSpreadBalances(t *testing.T) {
	const partitions, tasks, n = 16, 40, 16000
	key := func(i int) []byte { // two thirds of the records have the same key
		switch {
		case i < n/6:
			return fmt.Appendf(nil, "a%06d", i)
		case i < n*5/6:
			return []byte("giant")
		}
		return fmt.Appendf(nil, "z%06d", i)
	}
	var splitters [][]byte
	for i := 1; i < partitions; i++ {
		splitters = append(splitters, key(i*n/partitions))
	}
	var counts [partitions]int
	for i := range n {
		s, err := NewSpread(splitters, i*7919%tasks, tasks)
		if err != nil {
			t.Fatal(err)
		}
		counts[s.of(key(i), nil, 0, partitions)]++
	}
	if least, most := slices.Min(counts[:]), slices.Max(counts[:]); least < n/partitions/2 || most > n/partitions*3/2 {
		t.Errorf("partitions hold %v", counts)
	}
}

// TestDealIsEven distributes the output of several tasks, and concatenates each partition.
func TestDealIsEven(t *testing.T) {
	const partitions, tasks = 4, 3
	var want [partitions]string
	pieces := make([][]io.Reader, partitions)
	for task := range tasks {
		s := NewSorter(t.TempDir(), Config{Partitions: partitions, Partition: Deal{Task: task}, Unsorted: true, Memory: 1})
		defer s.Close()
		for j := range 10 {
			line := fmt.Sprintf("%d\t%d\n", 100-j, task)
			want[(task+j)%partitions] += line
			if _, err := io.WriteString(s, line); err != nil {
				t.Fatal(err)
			}
		}
		for p, r := range s.Partitions() {
			piece, _ := io.ReadAll(r)
			pieces[p] = append(pieces[p], bytes.NewReader(bytes.TrimSuffix(piece, []byte("\n"))))
		}
	}
	for p, piece := range pieces {
		got, err := io.ReadAll(Concat(record.Lines, piece))
		if err != nil || string(got) != want[p] {
			t.Errorf("partition %d: %q, %v; want %q", p, got, err, want[p])
		}
		if n := strings.Count(want[p], "\n"); n < 7 || n > 8 {
			t.Errorf("partition %d has %d records of 30", p, n)
		}
	}
}

func TestCountBelow(t *testing.T) {
	var sorted []uint64
	for n := range uint64(40) {
		for x := range n + 2 {
			want, _ := slices.BinarySearch(sorted, x)
			if got := countBelow(sorted, x); got != want {
				t.Fatalf("%d of %v are below %d, want %d", got, sorted, x, want)
			}
		}
		sorted = append(sorted, n-n%3)
	}
}
