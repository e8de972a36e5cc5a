package ops

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
)

// sortAndCombine returns the combiner's output for input, and the bytes that the combiner read.
func sortAndCombine(t *testing.T, name, args string, f record.Format, a shuffle.Absorber, input []byte) (string, int, error) {
	t.Helper()
	sorter := shuffle.NewSorter(t.TempDir(), shuffle.Config{Format: f, Partitions: 3, Absorber: a})
	defer sorter.Close()
	if _, err := sorter.Write(input); err != nil {
		t.Fatal(err)
	}
	var out, read bytes.Buffer
	for _, r := range sorter.Partitions() {
		if err := Run(t.Context(), name, []byte(args), Task{Streams: []io.Reader{io.TeeReader(r, &read)}}, &out, io.Discard); err != nil {
			return "", 0, err
		}
	}
	return out.String(), read.Len(), nil
}

func TestAbsorbersDoNotChangeTheCombinersOutput(t *testing.T) {
	numbers := []string{"1", "-7", "+3", "0.25", "-0.250", "1e3", ".5", "0", "-0.0", "999999999999999999",
		"-999999999999999999", "0.00000000000000001", "576460752303423487", "123456789012345678901234567890"}
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var lines, pairs []byte
		for range rng.IntN(300) {
			key := []byte(strings.Repeat("k", rng.IntN(20)))
			value := []byte(numbers[rng.IntN(1+int(seed)%len(numbers))])
			lines = record.Lines.Append(lines, record.Record{Key: key, Value: value})
			pairs = record.Pairs.Append(pairs, record.Record{Key: key, Order: make([]byte, rng.IntN(2)), Value: value})
		}
		lines = bytes.TrimSuffix(lines, []byte("\n")[:seed%2])
		for _, c := range []struct {
			name, args string
			format     record.Format
			input      []byte
		}{{"sum", "", record.Lines, lines}, {"distinct", "", record.Lines, lines}, {"distinct", `{"format":"pairs"}`, record.Pairs, pairs}} {
			want, _, err := sortAndCombine(t, c.name, c.args, c.format, nil, c.input)
			got, _, gotErr := sortAndCombine(t, c.name, c.args, c.format, NewAbsorber(c.name, []byte(c.args), c.format, rng.Int64N(2500)), c.input)
			if err != nil || gotErr != nil || got != want {
				t.Fatalf("seed %d, %s %s: got %q, %v; want %q, %v", seed, c.name, c.args, got, gotErr, want, err)
			}
		}
	}
}

func TestAbsorbersLeaveOneRecordForEachKey(t *testing.T) {
	var input []byte
	for i := range 1000 {
		input = fmt.Appendf(input, "%d\t1\n", i%10)
	}
	for name, want := range map[string]int{"sum": 10 * len("0\t100\n"), "distinct": 10 * len("0\t1\n")} {
		if _, read, err := sortAndCombine(t, name, "", record.Lines, NewAbsorber(name, nil, record.Lines, 1<<20), input); err != nil || read != want {
			t.Errorf("%s read %d bytes, %v; want %d", name, read, err, want)
		}
	}
}

func TestAbsorbedSumStillRejectsText(t *testing.T) {
	_, _, err := sortAndCombine(t, "sum", "", record.Lines, NewAbsorber("sum", nil, record.Lines, 1<<20), []byte("a\t1\na\tone\n"))
	if err == nil || !strings.Contains(err.Error(), `"one" is not a decimal number`) {
		t.Errorf("got %v", err)
	}
}

// BenchmarkAbsorbSums adds up the amounts of 20,000 keys, as the sum race does.
func BenchmarkAbsorbSums(b *testing.B) {
	rng := rand.New(rand.NewPCG(1, 3))
	var input []byte
	for range 500_000 {
		input = fmt.Appendf(input, "city%d\t%d.%02d\n", rng.IntN(20_000), rng.IntN(1000), rng.IntN(100))
	}
	b.SetBytes(int64(len(input)))
	for b.Loop() {
		sorter := shuffle.NewSorter(b.TempDir(), shuffle.Config{Partitions: 1, Absorber: NewAbsorber("sum", nil, record.Lines, 16<<20)})
		if _, err := sorter.Write(input); err != nil {
			b.Fatal(err)
		}
		sorter.Close()
	}
}
