//go:build e2e

package dataset

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestWordCount runs the example from the package comment.
func TestWordCount(t *testing.T) {
	text := strings.Repeat("the quick brown fox\njumps over\n\nthe lazy dog\n", 20)
	got := try(t, map[string]string{"docs": text}, func(f *Flow) Set[Pair[string, int]] {
		words := FlatMap(Text(f, "docs"), strings.Fields)
		ones := Map(words, func(w string) Pair[string, int] { return PairOf(w, 1) })
		return ReduceByKey(ones, func(a, b int) int { return a + b }, Partitions(4))
	})
	counts := map[string]int{}
	for w := range strings.FieldsSeq(text) {
		counts[w]++
	}
	var all []Pair[string, int]
	for w, n := range counts {
		all = append(all, PairOf(w, n))
	}
	want(t, "counts", got.all, all)
	if len(got.parts) != 4 {
		t.Errorf("%d partitions", len(got.parts))
	}
	t.Log(got.plan)
}

// TestGroups compares the operations on keys with an in-memory map.
func TestGroups(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pairs := drawPairs(t, "pairs")
		tasks, parts := rapid.IntRange(1, 11).Draw(t, "tasks"), rapid.IntRange(1, 5).Draw(t, "partitions")
		set := func(f *Flow) Set[Pair[string, int]] { return Of(f, pairs, Partitions(tasks)) }
		groups := group(pairs)
		var sums []Pair[string, int]
		var lists []Pair[string, []int]
		var sortedLists []Pair[string, []int]
		for k, vs := range groups {
			sum := 0
			for _, v := range vs {
				sum += v
			}
			sums, lists = append(sums, PairOf(k, sum)), append(lists, PairOf(k, vs))
			down := slices.Clone(vs)
			slices.SortStableFunc(down, func(a, b int) int { return cmp.Compare(b, a) })
			sortedLists = append(sortedLists, PairOf(k, down))
		}
		plus := func(a, b int) int { return a + b }
		collect := func(k string, vs iter.Seq[int], emit func(Pair[string, []int])) { emit(PairOf(k, slices.Collect(vs))) }
		appendInt := func(all []int, v int) []int { return append(all, v) }
		appendAll := func(a, b []int) []int { return append(a, b...) }

		want(t, "ReduceByKey", try(t, nil, func(f *Flow) Set[Pair[string, int]] {
			return ReduceByKey(set(f), plus, Partitions(parts))
		}).all, sums)
		want(t, "AggregateByKey", try(t, nil, func(f *Flow) Set[Pair[string, []int]] {
			return AggregateByKey(set(f), func() []int { return nil }, appendInt, appendAll, Partitions(parts))
		}).all, lists)
		want(t, "GroupByKey", try(t, nil, func(f *Flow) Set[Pair[string, []int]] {
			return GroupByKey(set(f), Partitions(parts))
		}).all, lists)
		want(t, "GroupByKey without a shuffle", try(t, nil, func(f *Flow) Set[Pair[string, []int]] {
			return GroupByKey(PartitionByKey(set(f), Partitions(parts)))
		}).all, lists)
		want(t, "MapGroups", try(t, nil, func(f *Flow) Set[Pair[string, []int]] {
			return MapGroups(set(f), collect, Partitions(parts))
		}).all, lists)
		want(t, "MapGroups without a shuffle", try(t, nil, func(f *Flow) Set[Pair[string, []int]] {
			return MapGroups(Filter(PartitionByKey(set(f), Partitions(parts)), func(Pair[string, int]) bool { return true }), collect)
		}).all, lists)
		want(t, "MapSortedGroups", try(t, nil, func(f *Flow) Set[Pair[string, []int]] {
			return MapSortedGroups(set(f), func(v int) int { return v }, collect, Descending())
		}).all, sortedLists)
	})
}

// TestJoins compares all kinds of joins, with and without shuffles, with nested loops.
func TestJoins(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		left, right := drawPairs(t, "left"), drawPairs(t, "right")
		var inner []Pair[string, Joined[int, int]]
		var outer []Pair[string, Joined[Maybe[int], Maybe[int]]]
		var lefts []Pair[string, Joined[int, Maybe[int]]]
		var rights []Pair[string, Joined[Maybe[int], int]]
		a, b := group(left), group(right)
		for _, l := range left {
			for _, w := range b[l.Key] {
				inner = append(inner, PairOf(l.Key, Joined[int, int]{l.Value, w}))
				outer = append(outer, PairOf(l.Key, Joined[Maybe[int], Maybe[int]]{Maybe[int]{l.Value, true}, Maybe[int]{w, true}}))
				lefts = append(lefts, PairOf(l.Key, Joined[int, Maybe[int]]{l.Value, Maybe[int]{w, true}}))
				rights = append(rights, PairOf(l.Key, Joined[Maybe[int], int]{Maybe[int]{l.Value, true}, w}))
			}
			if len(b[l.Key]) == 0 {
				outer = append(outer, PairOf(l.Key, Joined[Maybe[int], Maybe[int]]{Left: Maybe[int]{l.Value, true}}))
				lefts = append(lefts, PairOf(l.Key, Joined[int, Maybe[int]]{Left: l.Value}))
			}
		}
		for _, r := range right {
			if len(a[r.Key]) == 0 {
				outer = append(outer, PairOf(r.Key, Joined[Maybe[int], Maybe[int]]{Right: Maybe[int]{r.Value, true}}))
				rights = append(rights, PairOf(r.Key, Joined[Maybe[int], int]{Right: r.Value}))
			}
		}
		how := rapid.IntRange(0, 3).Draw(t, "partitioned sides")
		sets := func(f *Flow) (a, b Set[Pair[string, int]]) {
			a, b = Of(f, left, Partitions(3)), Of(f, right, Partitions(2))
			if how&1 > 0 {
				a = PartitionByKey(a, Partitions(3))
			}
			if how&2 > 0 {
				b = PartitionByKey(b, Partitions(3))
			}
			return a, b
		}
		want(t, "Join", try(t, nil, func(f *Flow) Set[Pair[string, Joined[int, int]]] { a, b := sets(f); return Join(a, b) }).all, inner)
		want(t, "LeftJoin", try(t, nil, func(f *Flow) Set[Pair[string, Joined[int, Maybe[int]]]] { a, b := sets(f); return LeftJoin(a, b) }).all, lefts)
		want(t, "RightJoin", try(t, nil, func(f *Flow) Set[Pair[string, Joined[Maybe[int], int]]] { a, b := sets(f); return RightJoin(a, b) }).all, rights)
		want(t, "OuterJoin", try(t, nil, func(f *Flow) Set[Pair[string, Joined[Maybe[int], Maybe[int]]]] {
			a, b := sets(f)
			return OuterJoin(a, b)
		}).all, outer)
		want(t, "BroadcastJoin", try(t, nil, func(f *Flow) Set[Pair[string, Joined[int, int]]] { a, b := sets(f); return BroadcastJoin(a, b) }).all, inner)
		var groups []Pair[string, Groups[int, int]]
		for k, vs := range a {
			groups = append(groups, PairOf(k, Groups[int, int]{vs, b[k]}))
		}
		for k, ws := range b {
			if a[k] == nil {
				groups = append(groups, PairOf(k, Groups[int, int]{nil, ws}))
			}
		}
		count := func(k string, vs, ws iter.Seq[int], emit func(Pair[string, [2]int])) {
			emit(PairOf(k, [2]int{len(slices.Collect(vs)), len(slices.Collect(ws))}))
		}
		var counts []Pair[string, [2]int]
		for _, g := range groups {
			counts = append(counts, PairOf(g.Key, [2]int{len(g.Value.Left), len(g.Value.Right)}))
		}
		want(t, "CoGroupMap", try(t, nil, func(f *Flow) Set[Pair[string, [2]int]] { a, b := sets(f); return CoGroupMap(a, b, count) }).all, counts)
		want(t, "CoGroup", try(t, nil, func(f *Flow) Set[Pair[string, Groups[int, int]]] { a, b := sets(f); return CoGroup(a, b) }).all, groups)
	})
}

// TestSelfJoin joins a set with itself, with and without a shuffle.
func TestSelfJoin(t *testing.T) {
	pairs := []Pair[int, string]{{1, "a"}, {1, "b"}, {2, "c"}}
	var all []Pair[int, Joined[string, string]]
	for _, x := range pairs {
		for _, y := range pairs {
			if x.Key == y.Key {
				all = append(all, PairOf(x.Key, Joined[string, string]{x.Value, y.Value}))
			}
		}
	}
	want(t, "dealt", try(t, nil, func(f *Flow) Set[Pair[int, Joined[string, string]]] {
		s := Of(f, pairs)
		return Join(s, s)
	}).all, all)
	want(t, "without a shuffle", try(t, nil, func(f *Flow) Set[Pair[int, Joined[string, string]]] {
		s := PartitionByKey(Of(f, pairs), Partitions(2))
		return Join(s, s)
	}).all, all)
	want(t, "a union with itself", try(t, nil, func(f *Flow) Set[Pair[int, string]] {
		s := PartitionByKey(Of(f, pairs), Partitions(2))
		return Union(s, s)
	}).all, append(slices.Clone(pairs), pairs...))
}

// TestOrder compares the operations that preserve or create an order with slices.
func TestOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pairs := drawPairs(t, "elements")
		tasks, parts := rapid.IntRange(1, 11).Draw(t, "tasks"), rapid.IntRange(1, 5).Draw(t, "partitions")
		set := func(f *Flow) Set[Pair[string, int]] { return Of(f, pairs, Partitions(tasks)) }
		key := func(p Pair[string, int]) string { return p.Key }
		value := func(p Pair[string, int]) int { return p.Value }
		same := func(what string, got, want []Pair[string, int]) {
			t.Helper()
			if !slices.Equal(got, want) {
				t.Fatalf("%s: %#v, want %#v", what, got, want)
			}
		}
		byKey := slices.Clone(pairs)
		slices.SortStableFunc(byKey, func(a, b Pair[string, int]) int { return strings.Compare(a.Key, b.Key) })
		byKeyDown := slices.Clone(pairs)
		slices.SortStableFunc(byKeyDown, func(a, b Pair[string, int]) int { return strings.Compare(b.Key, a.Key) })
		byValueDown := slices.Clone(pairs)
		slices.SortStableFunc(byValueDown, func(a, b Pair[string, int]) int { return cmp.Compare(b.Value, a.Value) })
		n := rapid.IntRange(0, 70).Draw(t, "n")
		first := func(list []Pair[string, int]) []Pair[string, int] { return list[:min(n, len(list))] }

		same("Of", try(t, nil, set).all, pairs)
		same("SortBy", try(t, nil, func(f *Flow) Set[Pair[string, int]] { return SortBy(set(f), key, Partitions(parts)) }).all, byKey)
		same("SortBy down", try(t, nil, func(f *Flow) Set[Pair[string, int]] {
			return SortBy(set(f), key, Partitions(parts), Descending())
		}).all, byKeyDown)
		same("TopK", try(t, nil, func(f *Flow) Set[Pair[string, int]] { return TopK(set(f), n, value) }).all, first(byValueDown))
		same("TopK of the least", try(t, nil, func(f *Flow) Set[Pair[string, int]] { return TopK(set(f), n, key, Descending()) }).all, first(byKey))
		same("Take", try(t, nil, func(f *Flow) Set[Pair[string, int]] { return Take(set(f), n) }).all, first(pairs))
		same("Coalesce", try(t, nil, func(f *Flow) Set[Pair[string, int]] { return Coalesce(set(f), parts) }).all, pairs)
		same("Union", try(t, nil, func(f *Flow) Set[Pair[string, int]] { return Union(set(f), SortBy(set(f), key), set(f)) }).all,
			slices.Concat(pairs, byKey, pairs))
		for i, p := range try(t, nil, func(f *Flow) Set[Pair[int64, Pair[string, int]]] {
			return ZipWithIndex(SortBy(set(f), key, Partitions(parts)))
		}).all {
			if p.Key != int64(i) || p.Value != byKey[i] {
				t.Fatalf("ZipWithIndex: %v at %d, want %v", p, i, byKey[i])
			}
		}
		want(t, "Repartition", try(t, nil, func(f *Flow) Set[Pair[string, int]] { return Repartition(set(f), Partitions(parts)) }).all, pairs)
		distinct := map[Pair[string, int]]bool{}
		var once []Pair[string, int]
		for _, p := range pairs {
			if !distinct[p] {
				distinct[p], once = true, append(once, p)
			}
		}
		want(t, "Distinct", try(t, nil, func(f *Flow) Set[Pair[string, int]] { return Distinct(set(f), Partitions(parts)) }).all, once)
	})
}

// TestValues checks values that are computed from one set and passed to another.
func TestValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		list := rapid.SliceOfN(rapid.IntRange(-100, 100), 0, 100).Draw(t, "elements")
		tasks := rapid.IntRange(1, 20).Draw(t, "tasks")
		sum, text := 0, ""
		for _, v := range list {
			sum += v
			text += fmt.Sprint(v, " ")
		}
		type all struct {
			Sum, First int
			Text       string
			Count      int64
			List       []int
		}
		got := try(t, nil, func(f *Flow) Set[all] {
			s := Of(f, list, Partitions(tasks))
			texts := Map(s, func(v int) string { return fmt.Sprint(v, " ") })
			plus := func(a, b string) string { return a + b }
			add := func(a, b int) int { return a + b }
			sums := Aggregate(s, func() int { return 0 }, add, add)
			v := Together(Together(sums, Aggregate(texts, func() string { return "" }, plus, plus)), Together(Count(s), Collect(s)))
			return MapWith(Of(f, []int{0}), v, func(_ int, v Joined[Joined[int, string], Joined[int64, []int]]) all {
				return all{Sum: v.Left.Left, Text: v.Left.Right, Count: v.Right.Left, List: v.Right.Right}
			})
		}).all
		want(t, "values", got, []all{{Sum: sum, Text: text, Count: int64(len(list)), List: slices.Clip(append([]int(nil), list...))}})
		greatest := try(t, nil, func(f *Flow) Set[int] {
			return ReduceSet(Of(f, list, Partitions(tasks)), func(a, b int) int { return max(a, b) })
		}).all
		if len(list) > 0 && (len(greatest) != 1 || greatest[0] != slices.Max(list)) || len(list) == 0 && len(greatest) > 0 {
			t.Fatalf("the greatest of %v: %v", list, greatest)
		}
	})
}
