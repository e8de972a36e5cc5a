package shuffle

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// fuzzed interprets data in a format. Fuzzing rarely finds valid pairs, so one mode builds them
// from data, with a byte before each that encodes the lengths of its parts.
func fuzzed(data []byte, mode uint8) (record.Format, []byte) {
	if mode%3 < 2 {
		return formats[mode%3], data
	}
	var out []byte
	for len(data) > 0 {
		lengths := data[0]
		data = data[1:]
		part := func(n byte) []byte {
			p := data[:min(int(n), len(data))]
			data = data[len(p):]
			return p
		}
		out = record.Pairs.Append(out, record.Record{Key: part(lengths & 15), Order: part(lengths >> 4 & 3), Value: part(lengths >> 6)})
	}
	return record.Pairs, out
}

// FuzzSort sorts arbitrary input, and spills every few records so that most pass through runs.
func FuzzSort(f *testing.F) {
	f.Add([]byte("b\t1\na\t2\nb\t0\n\n\t\nlast"), uint8(0), uint8(3), uint16(40))
	f.Add([]byte("a\x00\na\n"), uint8(0), uint8(1), uint16(1))
	f.Add([]byte("\x02\x01\x00b\x000\x01\x01\x01a\nx\x01\x01\x01a\tx\x00\x00\x00"), uint8(1), uint8(2), uint16(1))
	f.Add([]byte("\x11ab\x21abc\x08\xff\xff\xff\xff\xff\xff\xff\xff\x09\xff\xff\xff\xff\xff\xff\xff\xff\xff"), uint8(2), uint8(1), uint16(2))
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, data []byte, mode, partitions uint8, every uint16) {
		format, data := fuzzed(data, mode)
		c := Config{Format: format, Partitions: max(1, int(partitions))}
		s := NewSorter(dir, c)
		defer s.Close()
		list, want := cutUp(format, data)
		_, err := s.Write(data[:len(data)/2])
		if every%2 == 1 && err == nil {
			err = s.spill()
		}
		for i := len(data) / 2; i < len(data) && err == nil; i++ {
			_, err = s.Write(data[i : i+1])
			if every > 0 && i%int(every) == 0 && err == nil {
				err = s.spill()
			}
		}
		var parts []string
		for _, r := range s.Partitions() {
			got, failed := io.ReadAll(r)
			err = errors.Join(err, failed)
			parts = append(parts, string(got))
		}
		if want != nil || err != nil {
			if !errors.Is(err, want) {
				t.Fatalf("%v, want %v", err, want)
			}
			return
		}
		if want := reference(c, list); !slices.Equal(parts, want) {
			t.Fatalf("%q, want %q", parts, want)
		}
	})
}

// FuzzMerge merges runs from peers that may not be sorted. Every record must appear once, and in
// order if all runs were sorted.
func FuzzMerge(f *testing.F) {
	f.Add([]byte("a\nc\n\xffb\nd\n\xff\xffe"), uint8(0))
	f.Add([]byte("b\na\n\xffa\n"), uint8(0))
	f.Add([]byte("\x01\x01\x01aox\xff\x01\x00\x01ax"), uint8(1))
	f.Add([]byte("\x11ab\x01a\xff\x11ab\x01\x00"), uint8(2))
	f.Fuzz(func(t *testing.T, data []byte, mode uint8) {
		var format record.Format
		var sources, asTheyAre []io.Reader
		var list []framed
		ordered := true
		var want error
		for run := range bytes.SplitSeq(data, []byte{0xff}) {
			format, run = fuzzed(run, mode)
			sources = append(sources, bytes.NewReader(run))
			asTheyAre = append(asTheyAre, bytes.NewReader(run))
			own, err := cutUp(format, run)
			want = errors.Join(want, err)
			ordered = ordered && slices.IsSortedFunc(own, byRank)
			list = append(list, own...)
		}
		var out bytes.Buffer
		err := merge(&out, format, sources)
		joint, joinErr := io.ReadAll(Concat(format, asTheyAre))
		if (err == nil) != (want == nil) || (joinErr == nil) != (want == nil) {
			t.Fatalf("%v and %v, want %v", err, joinErr, want)
		}
		if want != nil {
			return
		}
		if string(joint) != joined(list) {
			t.Fatalf("joined %q, want %q", joint, joined(list))
		}
		if ordered && out.String() != joined(sorted(list)) {
			t.Fatalf("got %q, want %q", out.Bytes(), joined(sorted(list)))
		}
		got, err := cutUp(format, out.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		byBytes := func(a, b framed) int { return bytes.Compare(a.data, b.data) }
		slices.SortFunc(got, byBytes)
		slices.SortFunc(list, byBytes)
		if joined(got) != joined(list) {
			t.Fatalf("records were lost or duplicated: got %q from %q", joined(got), joined(list))
		}
	})
}

// FuzzChecker feeds arbitrary combiner output to a Checker.
func FuzzChecker(f *testing.F) {
	f.Add([]byte("a\nb\nb\t1\n"), uint8(0), uint8(0), uint8(1))
	f.Add([]byte("b\na"), uint8(0), uint8(1), uint8(2))
	f.Add([]byte("\x11ab\x11ab\x21abc"), uint8(2), uint8(0), uint8(1))
	f.Fuzz(func(t *testing.T, data []byte, mode, part, of uint8) {
		format, data := fuzzed(data, mode)
		n := max(1, int(of))
		var out bytes.Buffer
		c, err := NewChecker(&out, Config{Format: format, Partitions: n}, int(part)%n)
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.Write(data)
		if closed := c.Close(); err == nil {
			err = closed
		}
		got, bad := cutUp(format, out.Bytes())
		if bad != nil {
			t.Fatalf("passed on %q: %v", out.Bytes(), bad)
		}
		if !slices.IsSortedFunc(got, byRank) {
			t.Fatalf("out of order: %q", out.Bytes())
		}
		for _, r := range got {
			if PartitionOf(r.Key, n) != int(part)%n {
				t.Fatalf("a record of another partition: %q", r)
			}
		}
		if whole, _ := cutUp(format, data); err == nil && joined(got) != joined(whole) {
			t.Fatalf("%q came out of %q", out.Bytes(), data)
		}
	})
}
