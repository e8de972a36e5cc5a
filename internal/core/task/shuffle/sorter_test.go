package shuffle

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// TestSorterMatchesReference sorts arbitrary records with any partitioner and budget, and forces
// random spills.
func TestSorterMatchesReference(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		c := Config{
			Format:     rapid.SampledFrom(formats).Draw(t, "format"),
			Partitions: rapid.IntRange(1, 5).Draw(t, "partitions"),
			Unsorted:   rapid.Bool().Draw(t, "unsorted"),
			Memory:     rapid.SampledFrom([]int64{0, 1, 200, 1000, 5000}).Draw(t, "memory"),
		}
		c.Partition = partitioners(c.Partitions).Draw(t, "partitioner")
		data := records(c.Format, 80).Draw(t, "data")
		s := NewSorter(dir, c)
		defer s.Close()
		for rest := data; len(rest) > 0; {
			n := min(rapid.IntRange(1, 40).Draw(t, "piece"), len(rest))
			piece := bytes.Clone(rest[:n])
			if m, err := s.Write(piece); m != n || err != nil {
				t.Fatalf("Write = %d, %v", m, err)
			}
			clear(piece) // a writer must not retain its argument
			rest = rest[n:]
			if rapid.IntRange(0, 5).Draw(t, "spill") == 0 {
				if err := s.spill(); err != nil {
					t.Fatal(err)
				}
			}
		}
		want := reference(c, mustCutUp(t, c.Format, data))
		for range 2 {
			if got := partitionsOf(t, s); !slices.Equal(got, want) {
				t.Fatalf("got  %q\nwant %q", got, want)
			}
		}
	})
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("scratch files remain: %v", left)
	}
}

// TestSorterOfManyRecords sorts enough records to exercise radix sorting and refinement: common
// prefixes, keys that are prefixes of each other, and dominant keys with an order.
func TestSorterOfManyRecords(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		c := Config{Format: rapid.SampledFrom(formats).Draw(t, "format"), Partitions: 1}
		rnd := rapid.IntRange(0, 1<<30)
		prefix := strings.Repeat("p", rapid.IntRange(0, 40).Draw(t, "prefix"))
		kinds := rapid.SliceOfN(rapid.IntRange(0, 4), 1, 4).Draw(t, "kinds")
		x := uint64(rnd.Draw(t, "seed")) | 1
		next := func(n uint64) int {
			x ^= x << 13
			x ^= x >> 7
			x ^= x << 17
			return int(x % n)
		}
		var list []framed
		for i := range rapid.IntRange(1, 3000).Draw(t, "n") {
			var r record.Record
			switch kinds[i%len(kinds)] {
			case 0:
				r.Key = []byte(prefix)
			case 1:
				r.Key = fmt.Appendf(nil, "%s%d", prefix, next(50))
			case 2:
				r.Key = []byte(strings.Repeat("p", next(200)))
			case 3:
				r.Key = append([]byte(prefix), make([]byte, next(12))...)
			case 4:
				r.Key = fmt.Appendf(nil, "%d", next(1e9))
			}
			if c.Format == record.Pairs && next(2) == 0 {
				r.Order = fmt.Appendf(nil, "%.*d", next(20), next(100))
			}
			r.Value = fmt.Append(nil, i)
			list = append(list, framed{r, c.Format.Append(nil, r)})
		}
		s := NewSorter(dir, c)
		defer s.Close()
		if _, err := io.WriteString(s, joined(list)); err != nil {
			t.Fatal(err)
		}
		for _, r := range s.Partitions() {
			got, err := io.ReadAll(r)
			if want := joined(sorted(list)); err != nil || string(got) != want {
				t.Fatalf("the order is wrong, %v", err)
			}
		}
	})
}

// TestSorterMergesInLevels creates many more runs than can be merged at once.
func TestSorterMergesInLevels(t *testing.T) {
	for _, c := range []Config{
		{Partitions: 3, Memory: 1},                                     // two at once
		{Partitions: 3, Memory: 5 * readBuffer},                        // four
		{Partitions: 3, Memory: 1, Format: record.Pairs},               //
		{Partitions: 3, Partition: Deal{1}, Memory: 1, Unsorted: true}, //
		{Partitions: 3}, // MaxFanIn
	} {
		s := NewSorter(t.TempDir(), c)
		var list []framed
		for i := range 3*MaxFanIn + 7 {
			r := record.Record{Key: fmt.Append(nil, i*7919%13), Value: fmt.Append(nil, i)}
			list = append(list, framed{r, c.Format.Append(nil, r)})
			if _, err := s.Write(list[i].data); err != nil {
				t.Fatal(err)
			}
			if err := s.spill(); err != nil {
				t.Fatal(err)
			}
		}
		got, want := partitionsOf(t, s), reference(c, list)
		if !slices.Equal(got, want) {
			t.Errorf("%+v: the order is wrong", c)
		}
		if n := len(s.runs.list); n > 2 && (n > MaxFanIn || s.runs.cost(n) > s.cfg.Memory) {
			t.Errorf("%+v: %d runs are merged at once", c, n)
		}
		s.Close()
	}
}

func TestErrorsOfSorters(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s := NewSorter(file, Config{Partitions: 1, Memory: 1})
	if _, err := io.WriteString(s, "a\nb\n"); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("no scratch folder: %v", err)
	}
	for _, r := range s.Partitions() {
		if _, err := io.ReadAll(r); !errors.Is(err, syscall.ENOTDIR) {
			t.Errorf("reading after an error: %v", err)
		}
	}
	if err := errors.Join(s.Close(), s.Close()); err != nil {
		t.Error(err)
	}
	if _, err := s.Write([]byte("x")); !errors.Is(err, errClosed) {
		t.Errorf("writing to a closed sorter: %v", err)
	}
	ranges, _ := NewRange([][]byte{[]byte("a"), []byte("b")})
	for _, c := range []Config{{}, {Partitions: -1}, {Partitions: MaxPartitions + 1}, {Partitions: 2, Partition: ranges}} {
		s := NewSorter(t.TempDir(), c)
		if _, err := io.WriteString(s, "a\n"); err == nil {
			t.Errorf("%+v was accepted", c)
		}
		for _, r := range s.Partitions() {
			if _, err := io.ReadAll(r); err == nil {
				t.Errorf("%+v was read", c)
			}
			break
		}
		if _, err := NewChecker(io.Discard, c, 0); err == nil {
			t.Errorf("%+v was accepted by a checker", c)
		}
		s.Close()
	}
	var out bytes.Buffer
	s = NewSorter(t.TempDir(), Config{Partitions: MaxPartitions})
	io.Copy(s, iotest.OneByteReader(strings.NewReader("b\na")))
	for _, r := range s.Partitions() {
		io.Copy(&out, r)
	}
	if out.Len() != 4 {
		t.Errorf("most partitions: %q", out.String())
	}
	s.Close()
}
