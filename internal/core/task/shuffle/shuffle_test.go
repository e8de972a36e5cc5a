package shuffle

import (
	"bytes"
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"testing/iotest"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

var formats = []record.Format{record.Lines, record.Pairs}

// framed is a record and its bytes.
type framed struct {
	record.Record
	data []byte
}

// cutUp is a naive reference for splitting data into complete records.
func cutUp(f record.Format, data []byte) ([]framed, error) {
	var out []framed
	for len(data) > 0 {
		n, err := f.Span(data, 0)
		if err != nil {
			return out, err
		}
		if n == 0 && f == record.Lines {
			data = append(bytes.Clone(data), '\n')
			continue
		}
		if n == 0 || n > len(data) {
			return out, record.ErrMalformed
		}
		out = append(out, framed{f.Decode(data[:n]).Clone(), bytes.Clone(data[:n])})
		data = data[n:]
	}
	return out, nil
}

func joined(list []framed) string {
	var out []byte
	for _, r := range list {
		out = append(out, r.data...)
	}
	return string(out)
}

func byRank(a, b framed) int { return record.Compare(a.Record, b.Record) }

// sorted is a naive reference for the package's sort order.
func sorted(list []framed) []framed {
	list = slices.Clone(list)
	slices.SortStableFunc(list, byRank)
	return list
}

// partitionOf implements the documentation of the Partitioners literally.
func partitionOf(p Partitioner, r record.Record, j, n int) int {
	count := func(splitters [][]byte, bound int) (out int) {
		for _, s := range splitters {
			if bytes.Compare(s, r.Key) < bound {
				out++
			}
		}
		return out
	}
	switch p := p.(type) {
	case *Range:
		return count(p.splitters, 1)
	case *Spread:
		begin, end := count(p.r.splitters, 0), count(p.r.splitters, 1)
		if len(r.Order) > 0 {
			return end
		}
		middle := (float64(p.task) + 0.5) / float64(p.tasks)
		return begin + int(math.Round(middle*float64(end-begin)))
	case Deal:
		return (p.Task + j) % n
	default:
		return PartitionOf(r.Key, n)
	}
}

// reference is a naive model of a Sorter.
func reference(c Config, list []framed) []string {
	parts := make([][]framed, c.Partitions)
	for j, r := range list {
		p := partitionOf(c.Partition, r.Record, j, c.Partitions)
		parts[p] = append(parts[p], r)
	}
	var out []string
	for _, part := range parts {
		if !c.Unsorted {
			part = sorted(part)
		}
		out = append(out, joined(part))
	}
	return out
}

// keys draws awkward keys: duplicates, one dominant key, prefixes of each other, NULs, tabs,
// newlines and invalid UTF-8.
func keys() *rapid.Generator[[]byte] {
	return rapid.OneOf(
		rapid.Just([]byte("giant")),
		rapid.Map(rapid.StringMatching("[ab]{0,2}"), func(s string) []byte { return []byte(s) }),
		rapid.Map(rapid.SampledFrom([]string{
			"", "k", "k\x00", "k\x00\x00", "\x00", "\xff", "\xff\xfe", "abcdefgh", "abcdefgh\x00", "abcdefghi", "abcdefg",
			"\t", "\n", "a\tb", "a\nb", "\xff\xff\xff\xff\xff\xff\xff\xff", "\xff\xff\xff\xff\xff\xff\xff\xff\xff", "abcdefghabcdefgh", "abcdefghabcdefghi",
		}), func(s string) []byte { return []byte(s) }),
		rapid.SliceOfN(rapid.Byte(), 0, 12),
	)
}

// records draws framed records. Lines may lack the last newline, and pairs may have an order.
func records(f record.Format, most int) *rapid.Generator[[]byte] {
	return rapid.Custom(func(t *rapid.T) []byte {
		var out []byte
		for range rapid.IntRange(0, most).Draw(t, "records") {
			r := record.Record{Key: keys().Draw(t, "key"), Value: rapid.SliceOfN(rapid.Byte(), 0, 3).Draw(t, "value")}
			if f == record.Lines { // a tab or newline in the key changes how the line is split
				r.Value = bytes.ReplaceAll(r.Value, []byte("\n"), []byte("\t"))
				if rapid.Bool().Draw(t, "no tab") {
					r.Value = nil
				}
			} else if rapid.Bool().Draw(t, "has an order") {
				r.Order = keys().Draw(t, "order")
			}
			out = f.Append(out, r)
		}
		if f == record.Lines && rapid.Bool().Draw(t, "cut the last newline") && !bytes.HasSuffix(out, []byte("\n\n")) && len(out) > 1 {
			out = bytes.TrimSuffix(out, []byte("\n"))
		}
		return out
	})
}

func mustCutUp(t interface{ Fatal(...any) }, f record.Format, data []byte) []framed {
	list, err := cutUp(f, data)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// partitionsOf reads all partitions of s, one byte at a time.
func partitionsOf(t interface{ Fatalf(string, ...any) }, s *Sorter) []string {
	var out []string
	for p, r := range s.Partitions() {
		if p != len(out) {
			t.Fatalf("partition %d in place %d", p, len(out))
		}
		b, err := io.ReadAll(iotest.OneByteReader(r))
		if err != nil {
			t.Fatalf("reading partition %d: %v", p, err)
		}
		out = append(out, string(b))
	}
	return out
}

func mergeIn(dir string, dst io.Writer, f record.Format, sources []io.Reader) error {
	m, err := NewMerger(dir, f, sources)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, m)
	return errors.Join(err, m.Close(), m.Close())
}

type brokenWriter struct{ err error }

func (w brokenWriter) Write([]byte) (int, error) { return 0, w.err }

// endless returns n bytes without a newline.
func endless(n int64) io.Reader { return io.LimitReader(letters{}, n) }

type letters struct{}

func (letters) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

// merge copies the output of a Merger to dst.
func merge(dst io.Writer, f record.Format, sources []io.Reader) error {
	m, err := NewMerger(os.TempDir(), f, sources)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{dst}, m, make([]byte, writeBuffer))
	return errors.Join(err, m.Close())
}
