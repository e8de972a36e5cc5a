//go:build e2e

package dataset

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// benchmarkPipeline runs a pipeline in this process, one task at a time. It measures one core
// without a mesh.
func benchmarkPipeline[T any](b *testing.B, inputs map[string]string, build func(f *Flow) Set[T]) {
	for b.Loop() {
		try(b, inputs, build)
	}
}

const benchElements = 1 << 20

func randomPairs(f *Flow, keys int) Set[Pair[int, int]] {
	return Generate(f, 4, func(partition int, emit func(Pair[int, int])) {
		rng := rand.New(rand.NewPCG(1, uint64(partition)))
		for range benchElements / 4 {
			emit(PairOf(rng.IntN(keys), 1))
		}
	})
}

func BenchmarkReduceByKey(b *testing.B) {
	for _, keys := range []int{1000, 100_000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			benchmarkPipeline(b, nil, func(f *Flow) Set[Pair[int, int]] {
				return ReduceByKey(randomPairs(f, keys), func(a, b int) int { return a + b }, Partitions(4))
			})
		})
	}
}

func BenchmarkGroupByKey(b *testing.B) {
	benchmarkPipeline(b, nil, func(f *Flow) Set[int64] { return CountSet(GroupByKey(randomPairs(f, 100_000), Partitions(4))) })
}

func BenchmarkJoin(b *testing.B) {
	benchmarkPipeline(b, nil, func(f *Flow) Set[int64] {
		return CountSet(Join(randomPairs(f, benchElements), randomPairs(f, benchElements), Partitions(4)))
	})
}

func BenchmarkSortBy(b *testing.B) {
	benchmarkPipeline(b, nil, func(f *Flow) Set[int64] {
		return CountSet(SortBy(randomPairs(f, 100_000), func(p Pair[int, int]) int { return p.Key }, Partitions(4)))
	})
}

func BenchmarkWordCount(b *testing.B) {
	text := strings.Repeat("the quick brown fox jumps over the lazy dog\n", benchElements/9)
	b.SetBytes(int64(len(text)))
	benchmarkPipeline(b, map[string]string{"text": text}, func(f *Flow) Set[Pair[string, int]] {
		words := FlatMap(Text(f, "text", Split(1<<20)), strings.Fields)
		return ReduceByKey(Map(words, func(w string) Pair[string, int] { return PairOf(w, 1) }), func(a, b int) int { return a + b }, Partitions(4))
	})
}
