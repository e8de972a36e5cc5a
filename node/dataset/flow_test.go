//go:build e2e

package dataset

import (
	"bytes"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// TestText checks that splits do not change the lines of a text.
func TestText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(rapid.StringMatching(`[a-c\t]{0,40}\r?`), 0, 30).Draw(t, "lines"), "\n")
		text = strings.TrimSuffix(text, "\r")
		got := try(t, map[string]string{"text": text}, func(f *Flow) Set[string] { return Text(f, "text") }).all
		lines := strings.Split(strings.TrimSuffix(strings.ReplaceAll(text, "\r\n", "\n"), "\n"), "\n")
		if text == "" {
			lines = nil
		}
		if !slices.Equal(got, lines) {
			t.Fatalf("the lines of %q are %q", text, got)
		}
	})
	long := strings.Repeat("x", 300_000)
	got := try(t, map[string]string{"text": "a\n" + long + "\nb"}, func(f *Flow) Set[string] { return Text(f, "text", Split(1<<20)) }).all
	if !slices.Equal(got, []string{"a", long, "b"}) {
		t.Errorf("of a long line there are %d lines", len(got))
	}
}

func TestSources(t *testing.T) {
	inputs := map[string]string{"records": strings.Repeat("abcde", 40), "file": "one\x00\nfile", "empty": ""}
	records := try(t, inputs, func(f *Flow) Set[string] {
		return Map(Records(f, "records", 5), func(b []byte) string { return string(b) })
	}).all
	if len(records) != 40 || records[39] != "abcde" {
		t.Errorf("the records are %q", records)
	}
	files := try(t, inputs, func(f *Flow) Set[string] {
		all := Union(Files(f, "file"), Files(f, "empty"), Files(f, "records"))
		return Map(all, func(b []byte) string { return string(b) })
	})
	if !slices.Equal(files.all, []string{inputs["file"], inputs["records"]}) {
		t.Errorf("the files are %q", files.all)
	}
	made := try(t, nil, func(f *Flow) Set[int] {
		return Generate(f, 3, func(partition int, emit func(int)) {
			for i := range partition + 1 {
				emit(10*partition + i)
			}
		})
	})
	if !slices.Equal(made.all, []int{0, 10, 11, 20, 21, 22}) || len(made.parts) != 3 {
		t.Errorf("generated %v", made.parts)
	}
}

func TestPartitions(t *testing.T) {
	sums := try(t, nil, func(f *Flow) Set[string] {
		return MapPartitions(Of(f, []int{1, 2, 3, 4, 5, 6}, Partitions(3)), func(partition int, in iter.Seq[int], emit func(string)) error {
			for v := range in {
				emit(fmt.Sprint(partition, ":", v))
				break // stopping early is allowed
			}
			return nil
		})
	}).all
	if !slices.Equal(sums, []string{"0:1", "1:3", "2:5"}) {
		t.Errorf("the first of each partition are %q", sums)
	}
	list := make([]int, 4000)
	for i := range list {
		list[i] = i
	}
	sample := func(seed uint64) []int {
		return try(t, nil, func(f *Flow) Set[int] { return Sample(Of(f, list, Partitions(4)), 0.25, seed) }).all
	}
	one := sample(1)
	if len(one) < 900 || len(one) > 1100 || !slices.Equal(one, sample(1)) || slices.Equal(one, sample(2)) {
		t.Errorf("sampling a quarter of %d gave %d, or the sample does not depend on exactly the seed", len(list), len(one))
	}
	dealt := try(t, nil, func(f *Flow) Set[int] { return Repartition(Of(f, list), Partitions(7)) })
	for _, p := range dealt.parts {
		if len(p) < 571 || len(p) > 572 {
			t.Errorf("a partition has %d of %d elements", len(p), len(list))
		}
	}
	for _, p := range try(t, nil, func(f *Flow) Set[int] {
		return SortBy(Of(f, list), func(v int) int { return -v % 1000 }, Partitions(4))
	}).parts {
		if len(p) < 800 || len(p) > 1200 {
			t.Errorf("a partition of a sort has %d of %d elements", len(p), len(list))
		}
	}
}

// TestComputedOnce checks that cached sets, and shuffle output with several readers, are computed
// once.
func TestComputedOnce(t *testing.T) {
	var calls atomic.Int64
	count := func(v int) int { calls.Add(1); return v }
	list := []int{1, 2, 3, 4}
	sum := func(name string, want int64, build func(f *Flow) Set[int]) {
		t.Helper()
		calls.Store(0)
		try(t, nil, func(f *Flow) Set[int] {
			s := build(f)
			return MapWith(MapWith(s, Count(s), func(v int, n int64) int { return v + int(n) }), Collect(s), func(v int, all []int) int { return v + len(all) })
		})
		if n := calls.Load(); n != want {
			t.Errorf("%s: each of %d elements was made by %d calls, want %d", name, len(list), n, want)
		}
	}
	sum("uncached", 12, func(f *Flow) Set[int] { return Map(Of(f, list, Partitions(2)), count) })
	sum("cached", 4, func(f *Flow) Set[int] { return Cache(Map(Of(f, list, Partitions(2)), count)) })
	sum("shuffled", 4, func(f *Flow) Set[int] { return Map(Repartition(Of(f, list), Partitions(2)), count) })
}

// TestCopartitionedSetsAreNotShuffled checks that sets that are partitioned by key are joined,
// grouped and reduced without another shuffle.
func TestCopartitionedSetsAreNotShuffled(t *testing.T) {
	got := try(t, nil, func(f *Flow) Set[Pair[int, int]] {
		pairs := Map(Of(f, []int{1, 2, 3, 1, 2, 1}, Partitions(2)), func(v int) Pair[int, int] { return PairOf(v, 10*v) })
		links := GroupByKey(pairs, Partitions(3))
		ranks := MapValues(links, func(v []int) int { return len(v) })
		for range 3 {
			joined := Join(links, ranks)
			ranks = MapValues(joined, func(j Joined[[]int, int]) int { return j.Right + len(j.Left) })
		}
		return ReduceByKey(ranks, func(a, b int) int { return a + b })
	})
	want(t, "ranks", got.all, []Pair[int, int]{{1, 12}, {2, 8}, {3, 4}})
	if n := strings.Count(got.plan, "by the hash of the key"); n != 1 {
		t.Errorf("%d shuffles, want 1:\n%s", n, got.plan)
	}
}

// TestCombining fills the combiner with repeating and with unique keys.
func TestCombining(t *testing.T) {
	const n = combineTrial*2 + 100
	for name, keys := range map[string]int{"few keys": 10, "as many keys as elements": n, "as many as pays": combineTrial + 50} {
		got := try(t, nil, func(f *Flow) Set[int64] {
			pairs := Generate(f, 1, func(_ int, emit func(Pair[int, int64])) {
				for i := range n {
					emit(PairOf(i%keys, int64(1)))
				}
			})
			counts := ReduceByKey(pairs, plus, Partitions(2))
			add := func(a int64, p Pair[int, int64]) int64 { return a + p.Value }
			return Union(CountSet(counts), AggregateSet(counts, func() int64 { return 0 }, add, plus))
		}).all
		if !slices.Equal(got, []int64{int64(min(keys, n)), n}) {
			t.Errorf("%s: keys and sum are %v", name, got)
		}
	}
	twice := try(t, nil, func(f *Flow) Set[int64] {
		numbers := Generate(f, 1, func(_ int, emit func(int)) {
			for range 2 {
				for i := range combineKeys + 10 {
					emit(i)
				}
			}
		})
		return CountSet(Distinct(numbers, Partitions(2)))
	}).all
	if twice[0] != combineKeys+10 {
		t.Errorf("%d distinct numbers", twice[0])
	}
}

// TestSpill checks that spilled values can be read repeatedly.
func TestSpill(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, _ := codecOf[string]()
		s := spill[string]{scratch: func() (*os.File, error) { return os.CreateTemp("", "spill-*") }, codec: c, limit: 100}
		defer func() {
			if s.file != nil {
				_ = os.Remove(s.file.Name())
			}
			s.close()
		}()
		for range 3 {
			list := rapid.SliceOfN(anyString(), 0, 20).Draw(t, "values")
			var stream bytes.Buffer
			w := record.NewWriter(record.Pairs, &stream)
			for _, v := range list {
				if err := w.Write(record.Record{Key: []byte("k"), Value: []byte(v)}); err != nil {
					t.Fatal(err)
				}
			}
			if err := w.Flush(); err != nil {
				t.Fatal(err)
			}
			in := &cursor{r: &run{ctx: t.Context()}, in: record.NewReader(record.Pairs, &stream)}
			in.next()
			if err := s.fill(in, []byte("k")); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				var got []string
				if err := s.each(in.r, func(v string) error { got = append(got, v); return nil }); err != nil || !slices.Equal(got, list) {
					t.Fatalf("kept %q as %q, %v", list, got, err)
				}
			}
		}
	})
}

func TestSketches(t *testing.T) {
	const n = 20_000
	got := try(t, nil, func(f *Flow) Set[string] {
		numbers := Generate(f, 10, func(partition int, emit func(int)) {
			for i := range n / 5 { // each number occurs twice
				emit((partition/2)*(n/5) + i)
			}
		})
		few := Filter(numbers, func(v int) bool { return v < 100 })
		byTens := CountDistinctByKey(Map(few, func(v int) Pair[int, int] { return PairOf(v/10, v) }))
		v := Together(Together(CountDistinct(numbers), MightContain(few, 1000, 0.001)), Frequency(few, 0, 0))
		return Union(
			MapWith(Of(f, []int{0}), v, func(_ int, v Joined[Joined[int64, Membership[int]], Frequencies[int]]) string {
				false1 := 0
				for i := 100; i < 1100; i++ {
					if v.Left.Right.Has(i) {
						false1++
					}
				}
				near := v.Left.Left > n*98/100 && v.Left.Left < n*102/100
				return fmt.Sprint(near, v.Left.Right.Has(99), false1 < 20, v.Right.Of(7))
			}),
			Map(byTens, func(p Pair[int, int64]) string { return fmt.Sprint(p.Value) }))
	}).all
	if got[0] != "true true true 2" || len(got) != 11 || got[5] != "10" {
		t.Errorf("the sketches say %q", got)
	}
}

// TestPlan compares the three plan formats with golden files.
func TestPlan(t *testing.T) {
	p := &Pipeline[string, Pair[string, int]]{name: "top", build: func(f *Flow, path string) Set[Pair[string, int]] {
		words := FlatMap(Text(f, path), strings.Fields, Named("cut <words>"))
		counts := ReduceByKey(Map(words, func(w string) Pair[string, int] { return PairOf(w, 1) }), func(a, b int) int { return a + b }, Partitions(2))
		return SortBy(FilterWith(counts, Count(counts), func(p Pair[string, int], n int64) bool { return int64(p.Value) < n }),
			func(p Pair[string, int]) int { return p.Value }, Partitions(3), Descending())
	}}
	plan, err := p.Plan("docs")
	if err != nil {
		t.Fatal(err)
	}
	for _, golden := range []struct{ name, text string }{{"plan.txt", plan.String()}, {"plan.mmd", plan.Mermaid()}, {"plan.dot", plan.DOT()}} {
		file := "testdata/" + golden.name
		want, err := os.ReadFile(file)
		if os.Getenv("UPDATE_GOLDEN") != "" {
			if err := os.WriteFile(file, []byte(golden.text), 0o644); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if err != nil || golden.text != string(want) {
			t.Errorf("%s is\n%s\nwant\n%s%v", file, golden.text, want, err)
		}
	}
}
