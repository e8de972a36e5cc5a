package shuffle

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// sample returns n bytes of lines of about 50 bytes with random keys.
func sample(n int, seed uint64) []byte {
	rnd := rand.New(rand.NewPCG(seed, 1))
	out := make([]byte, 0, n+64)
	for len(out) < n {
		out = fmt.Appendf(out, "%016x\tsome value of a record, thirty-two%d\n", rnd.Uint64N(1<<40)*0x9e3779b9, rnd.IntN(10))
	}
	return out
}

// samplePairs returns n bytes of 100-byte pairs. Each key is prefix followed by 10 random bytes.
func samplePairs(n int, seed uint64, prefix string) []byte {
	rnd := rand.New(rand.NewPCG(seed, 1))
	out := make([]byte, 0, n+128)
	value := bytes.Repeat([]byte("v"), 87-len(prefix))
	key := append([]byte(prefix), make([]byte, 16)...)[:len(prefix)+10]
	for len(out) < n {
		binary.BigEndian.PutUint64(key[len(prefix):], rnd.Uint64())
		binary.BigEndian.PutUint16(key[len(prefix)+8:], uint16(rnd.Uint32()))
		out = record.Pairs.Append(out, record.Record{Key: key, Value: value})
	}
	return out
}

func benchmarkSorter(b *testing.B, data []byte, c Config) {
	b.SetBytes(int64(len(data)))
	b.ReportAllocs()
	dir := b.TempDir()
	for b.Loop() {
		s := NewSorter(dir, c)
		if _, err := io.Copy(s, struct{ io.Reader }{bytes.NewReader(data)}); err != nil {
			b.Fatal(err)
		}
		for _, r := range s.Partitions() {
			if _, err := io.Copy(struct{ io.Writer }{io.Discard}, r); err != nil {
				b.Fatal(err)
			}
		}
		s.Close()
	}
}

func BenchmarkSorter(b *testing.B) {
	text := sample(128<<20, 1)
	for _, c := range []struct {
		name       string
		partitions int
		memory     int64
	}{{"memory", 1, 1 << 30}, {"memory-64", 64, 1 << 30}, {"spill", 1, 16 << 20}, {"spill-64", 64, 16 << 20}} {
		b.Run(c.name, func(b *testing.B) {
			benchmarkSorter(b, text, Config{Partitions: c.partitions, Memory: c.memory})
		})
	}
}

// BenchmarkSorterPairs sorts as TeraSort does, into 64 ranges.
func BenchmarkSorterPairs(b *testing.B) {
	var splitters [][]byte
	for i := 1; i < 64; i++ {
		splitters = append(splitters, []byte{byte(i * 4), 'm'})
	}
	ranges, err := NewRange(splitters)
	if err != nil {
		b.Fatal(err)
	}
	data := samplePairs(128<<20, 1, "")
	for _, c := range []struct {
		name string
		c    Config
	}{
		{"memory", Config{Partitions: 1, Memory: 1 << 30}},
		{"memory-64", Config{Partitions: 64, Partition: ranges, Memory: 1 << 30}},
		{"spill", Config{Partitions: 1, Memory: 16 << 20}},
		{"spill-64", Config{Partitions: 64, Partition: ranges, Memory: 16 << 20}},
		{"default-64", Config{Partitions: 64, Partition: ranges}},
		{"unsorted-64", Config{Partitions: 64, Partition: Deal{}, Unsorted: true}},
	} {
		b.Run(c.name, func(b *testing.B) {
			c.c.Format = record.Pairs
			benchmarkSorter(b, data, c.c)
		})
	}
	data = samplePairs(128<<20, 1, "a-common-prefix/")
	b.Run("prefix", func(b *testing.B) {
		benchmarkSorter(b, data, Config{Format: record.Pairs, Partitions: 1, Memory: 1 << 30})
	})
}

func benchmarkMerge(b *testing.B, f record.Format, k int, sample func(n int, seed uint64) []byte) {
	texts := make([][]byte, k)
	total := 0
	for i := range texts {
		s := NewSorter(b.TempDir(), Config{Format: f, Partitions: 1, Memory: 1 << 30})
		s.Write(sample(64<<20/k, uint64(i)))
		for _, r := range s.Partitions() {
			texts[i], _ = io.ReadAll(r)
		}
		total += len(texts[i])
		s.Close()
	}
	b.SetBytes(int64(total))
	for b.Loop() {
		var sources []io.Reader
		for _, t := range texts {
			sources = append(sources, bytes.NewReader(t))
		}
		if err := merge(io.Discard, f, sources); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkMerge(b *testing.B) {
	for _, k := range []int{2, 8, 64, 512} {
		b.Run(fmt.Sprint(k), func(b *testing.B) { benchmarkMerge(b, record.Lines, k, sample) })
	}
}

func BenchmarkMergePairs(b *testing.B) {
	for _, k := range []int{8, 64, 512} {
		b.Run(fmt.Sprint(k), func(b *testing.B) {
			benchmarkMerge(b, record.Pairs, k, func(n int, seed uint64) []byte { return samplePairs(n, seed, "") })
		})
	}
}

func BenchmarkPartitionOf(b *testing.B) {
	key := []byte("a key of twenty bytes")
	b.SetBytes(int64(len(key)))
	for b.Loop() {
		PartitionOf(key, 4096)
	}
}
