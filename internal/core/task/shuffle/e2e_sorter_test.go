//go:build e2e

package shuffle

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// TestSorterKeepsToItsMemory sorts far more than the budget. It measures total allocations, which
// bound the peak.
func TestSorterKeepsToItsMemory(t *testing.T) {
	const size = 64 << 20
	for _, test := range []struct {
		c    Config
		more int64 // allowance for the buffers of readers and writers
	}{
		{Config{Format: record.Pairs, Partitions: 1, Memory: 4 << 20}, 512 << 10},
		{Config{Format: record.Pairs, Partitions: 16, Memory: 4 << 20}, 2 << 20}, // one Reader per partition
		{Config{Format: record.Pairs, Partitions: 4, Memory: 4 << 20, Partition: Deal{}, Unsorted: true}, 768 << 10},
		// This sorter merges three times while writing, and frees part of its memory each time.
		{Config{Format: record.Pairs, Partitions: 1, Memory: 1 << 20}, 2 << 20},
	} {
		c := test.c
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		s := NewSorter(t.TempDir(), c)
		w := record.NewWriter(record.Pairs, s)
		key, value := make([]byte, 10), make([]byte, 87)
		n := size / 100
		for i := range n {
			binary.BigEndian.PutUint64(key, uint64(i)*0x9e3779b97f4a7c15)
			if err := w.Write(record.Record{Key: key, Value: value}); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		read, last := 0, make([]byte, 10)
		for p, r := range s.Partitions() {
			clear(last)
			in := record.NewReader(record.Pairs, r)
			for {
				rec, err := in.Next()
				if err == io.EOF {
					break
				}
				if err != nil {
					t.Fatal(err)
				}
				if !c.Unsorted && bytes.Compare(rec.Key, last) < 0 {
					t.Fatalf("partition %d is out of order", p)
				}
				copy(last, rec.Key)
				read++
			}
		}
		runs := len(s.runs.list)
		s.Close()
		runtime.ReadMemStats(&after)
		total := int64(after.TotalAlloc - before.TotalAlloc)
		if total > c.Memory+test.more || read != n {
			t.Errorf("%+v: allocated %d KiB, at most %d expected; read %d records of %d", c, total>>10, (c.Memory+test.more)>>10, read, n)
		}
		t.Logf("%d bytes of memory, %d partitions: allocated %d KiB in all, read %d runs at last", c.Memory, c.Partitions, total>>10, runs)
	}
}

// TestSorterOfLongRecords mixes short records with records near and above the memory budget.
func TestSorterOfLongRecords(t *testing.T) {
	for _, f := range formats {
		c := Config{Format: f, Partitions: 2, Memory: 1 << 20}
		s := NewSorter(t.TempDir(), c)
		var list []framed
		for i := range 80 {
			size := []int{1, 10, 100_000, 600_000, 3 << 19}[i*7%5]
			r := record.Record{Key: fmt.Append(nil, i*7919%31), Value: bytes.Repeat([]byte{'a' + byte(i%26)}, size)}
			list = append(list, framed{r, f.Append(nil, r)})
			if _, err := s.Write(list[i].data); err != nil {
				t.Fatal(err)
			}
			if s.memory() > c.Memory+2<<20 {
				t.Fatalf("%d bytes are held", s.memory())
			}
		}
		want := reference(c, list)
		for p, r := range s.Partitions() {
			if got, err := io.ReadAll(r); err != nil || string(got) != want[p] {
				t.Errorf("format %d, partition %d is wrong, %v", f, p, err)
			}
		}
		s.Close()
	}
}

func TestLongestRecord(t *testing.T) {
	header := func(n int) io.Reader { return bytes.NewReader(binary.AppendUvarint([]byte{0, 0}, uint64(n))) }
	for _, c := range []struct {
		name string
		f    record.Format
		data func() io.Reader
		want error
	}{
		{"a line", record.Lines, func() io.Reader { return endless(record.Max - 1) }, nil},
		{"a longer line", record.Lines, func() io.Reader { return endless(record.Max) }, record.ErrTooLong},
		{"an endless line", record.Lines, func() io.Reader { return endless(2 * record.Max) }, record.ErrTooLong},
		{"a pair", record.Pairs, func() io.Reader { return io.MultiReader(header(record.Max-6), endless(record.Max-6)) }, nil},
		{"a longer pair", record.Pairs, func() io.Reader { return io.MultiReader(header(record.Max-5), endless(record.Max-5)) }, record.ErrTooLong},
		{"a cut pair", record.Pairs, func() io.Reader { return io.MultiReader(header(100), endless(99)) }, record.ErrMalformed},
	} {
		s := NewSorter(t.TempDir(), Config{Format: c.f, Partitions: 1})
		_, err := io.Copy(s, c.data())
		if err == nil {
			for _, r := range s.Partitions() {
				_, err = io.Copy(io.Discard, r)
			}
		}
		if !errors.Is(err, c.want) {
			t.Errorf("sorting %s: %v, want %v", c.name, err, c.want)
		}
		s.Close()
		if err := merge(io.Discard, c.f, []io.Reader{c.data()}); !errors.Is(err, c.want) {
			t.Errorf("merging %s: %v, want %v", c.name, err, c.want)
		}
		if _, err := io.Copy(io.Discard, Concat(c.f, []io.Reader{c.data()})); !errors.Is(err, c.want) {
			t.Errorf("joining %s: %v, want %v", c.name, err, c.want)
		}
	}
}
