package shuffle

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// check writes data to a Checker byte by byte, and returns the forwarded output.
func check(t *testing.T, c Config, part int, data []byte) (string, error) {
	t.Helper()
	var out bytes.Buffer
	checker, err := NewChecker(&out, c, part)
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.Copy(checker, iotest.OneByteReader(bytes.NewReader(data)))
	err = errors.Join(err, checker.Close())
	return out.String(), err
}

func TestChecker(t *testing.T) {
	other := 0
	for PartitionOf([]byte{byte('a' + other)}, 2) == PartitionOf([]byte("a"), 2) {
		other++
	}
	for _, c := range []struct {
		text string
		of   int
		want error
	}{
		{"", 1, nil}, {"a\t2\na\t1\nb\n", 1, nil}, {"a\t1\nb", 1, nil}, {"\n\na\n", 1, nil},
		{"b\na\n", 1, ErrOrder}, {"a\tx\na\x00\t1\na\n", 1, ErrOrder}, {"a\n\n", 1, ErrOrder}, {"b\na", 1, ErrOrder},
		{"a\n" + string(rune('a'+other)) + "\n", 2, ErrPartition},
	} {
		got, err := check(t, Config{Partitions: c.of}, PartitionOf([]byte("a"), c.of), []byte(c.text))
		if !errors.Is(err, c.want) {
			t.Errorf("%q: %v, want %v", c.text, err, c.want)
		}
		if c.want == nil && got != joined(mustCutUp(t, record.Lines, []byte(c.text))) {
			t.Errorf("%q: passed on %q", c.text, got)
		}
	}
}

func TestCheckerOfPairs(t *testing.T) {
	ranges, err := NewRange([][]byte{[]byte("b"), []byte("d")})
	if err != nil {
		t.Fatal(err)
	}
	c := Config{Format: record.Pairs, Partitions: 3, Partition: ranges}
	for _, test := range []struct {
		ranks []string // key and order
		want  error
	}{
		{nil, nil}, {[]string{"b/", "b/", "b/1", "c/", "c\x00/"}, nil}, {[]string{"c/2", "c/2", "c/1"}, ErrOrder}, {[]string{"c/1", "c/"}, ErrOrder},
		{[]string{"c/1", "b/2"}, ErrOrder}, {[]string{"a/"}, ErrPartition}, {[]string{"/"}, ErrPartition}, {[]string{"b/", "d/"}, ErrPartition},
	} {
		var data []byte
		for _, rank := range test.ranks {
			key, order, _ := strings.Cut(rank, "/")
			data = record.Pairs.Append(data, record.Record{Key: []byte(key), Order: []byte(order), Value: []byte("\n")})
		}
		got, err := check(t, c, 1, data)
		if !errors.Is(err, test.want) || err == nil && got != string(data) {
			t.Errorf("%q: %v, want %v", test.ranks, err, test.want)
		}
		if err != nil || len(data) == 0 {
			continue
		}
		if _, err := check(t, c, 1, data[:len(data)-1]); !errors.Is(err, record.ErrMalformed) {
			t.Errorf("%q, cut: %v", test.ranks, err)
		}
	}
}

func TestCheckerRejectsSpreadAndUnsorted(t *testing.T) {
	spread, err := NewSpread(nil, 0, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []Config{{Partitions: 1, Partition: spread}, {Partitions: 1, Partition: Deal{}}, {Partitions: 1, Unsorted: true}} {
		if _, err := NewChecker(io.Discard, c, 0); !errors.Is(err, ErrCombine) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
