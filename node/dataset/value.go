package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
)

// Value is a single computed value that can be passed to the functions of other sets, like a
// broadcast variable in Spark. See [MapWith]. Every task that reads it holds it in memory, and must
// not modify it.
type Value[T any] struct {
	flow *Flow
	read []*op // the side data that load needs
	load func(r *run) (T, error)
}

// valueOf returns the Value that load computes from all elements of a set.
func valueOf[S, T any](s Set[S], load func(elements iter.Seq[S]) (T, error)) Value[T] {
	f := flowOf(s.op)
	if s.op.parts == 0 || s.op.parts > maxScattered {
		s = gather(f, "Gather", options{}, s, 1)
	}
	side := Set[S]{s.op, func(r *run, emit func(S) error) error { return eachBeside(r, s.op, emit) }}
	return Value[T]{f, []*op{s.op}, func(r *run) (T, error) {
		var failed error
		out, err := load(from(r, side, r.at, &failed))
		return out, cmp.Or(failed, err)
	}}
}

// maxScattered is the largest number of partitions that tasks read directly as side data. More
// partitions are gathered into one first.
const maxScattered = 8

// Collect returns all elements as a slice.
func Collect[T any](s Set[T]) Value[[]T] {
	return valueOf(s, func(elements iter.Seq[T]) ([]T, error) { return slices.Collect(elements), nil })
}

// CollectMap returns all pairs as a map. If a key occurs more than once, the last pair wins.
func CollectMap[K comparable, V any](s Set[Pair[K, V]]) Value[map[K]V] {
	return valueOf(s, func(elements iter.Seq[Pair[K, V]]) (map[K]V, error) {
		all := map[K]V{}
		for p := range elements {
			all[p.Key] = p.Value
		}
		return all, nil
	})
}

// errNone is returned for the value of an empty set.
var errNone = errors.New("the value's set is empty")

// Only returns the first element of a set, which typically has just one. Reading the value of an
// empty set fails the job.
func Only[T any](s Set[T]) Value[T] {
	return valueOf(s, func(elements iter.Seq[T]) (none T, err error) {
		for v := range elements {
			return v, nil
		}
		return none, errNone
	})
}

// Aggregate combines all elements in order. Each partition starts with zero and adds its elements
// with add. A tree of calls to merge then combines the partitions. Add and merge may modify and
// return their first argument.
func Aggregate[T, A any](s Set[T], zero func() A, add func(A, T) A, merge func(A, A) A, opts ...Option) Value[A] {
	return summary[T, A]{s, "Aggregate", aggregating(s, zero, add), merge}.value(opts)
}

// AggregateSet is like [Aggregate], but returns a set of one element.
func AggregateSet[T, A any](s Set[T], zero func() A, add func(A, T) A, merge func(A, A) A, opts ...Option) Set[A] {
	return summary[T, A]{s, "Aggregate", aggregating(s, zero, add), merge}.set(opts)
}

func aggregating[T, A any](s Set[T], zero func() A, add func(A, T) A) step[A] {
	return func(r *run, o *op, emit func(A) error) error {
		r.at = o
		all := zero()
		err := s.each(r, func(v T) error {
			r.at = o
			all = add(all, v)
			return nil
		})
		if err != nil {
			return err
		}
		return emit(all)
	}
}

// Reduce combines all elements in order with f, which must be associative. Reading the value of an
// empty set fails the job.
func Reduce[T any](s Set[T], f func(T, T) T, opts ...Option) Value[T] {
	return summary[T, T]{s, "Reduce", reducing(s, f), f}.value(opts)
}

// ReduceSet is like [Reduce], but returns a set of one element, or an empty set for empty input.
func ReduceSet[T any](s Set[T], f func(T, T) T, opts ...Option) Set[T] {
	return summary[T, T]{s, "Reduce", reducing(s, f), f}.set(opts)
}

func reducing[T any](s Set[T], f func(T, T) T) step[T] {
	return func(r *run, o *op, emit func(T) error) error {
		var failed error
		all, ok := reduce(from(r, s, o, &failed), f)
		if failed != nil || !ok {
			return failed
		}
		return emit(all)
	}
}

// reduce combines elements in order, and reports whether there were any.
func reduce[T any](elements iter.Seq[T], f func(T, T) T) (all T, ok bool) {
	for v := range elements {
		if ok {
			v = f(all, v)
		}
		all, ok = v, true
	}
	return all, ok
}

// Count returns the number of elements.
func Count[T any](s Set[T], opts ...Option) Value[int64] {
	return summary[T, int64]{s, "Count", counting(s), plus}.value(opts)
}

// CountSet is like [Count], but returns a set of one element.
func CountSet[T any](s Set[T], opts ...Option) Set[int64] {
	return summary[T, int64]{s, "Count", counting(s), plus}.set(opts)
}

func plus(a, b int64) int64 { return a + b }

func counting[T any](s Set[T]) step[int64] {
	return aggregating(s, func() int64 { return 0 }, func(n int64, _ T) int64 { return n + 1 })
}

// summary reduces each partition with local, and combines the results with merge in partition
// order.
type summary[T, A any] struct {
	of    Set[T]
	name  string
	local step[A] // emits at most one element
	merge func(A, A) A
}

// value returns the summary as a Value. With few partitions, each reader merges them itself, which
// saves a stage. With more, a tree of tasks does.
func (s summary[T, A]) value(opts []Option) Value[A] {
	if n := s.of.op.parts; n == 0 || n > maxScattered {
		return Only(s.set(opts))
	}
	return valueOf(derive(s.of, s.name, opts, s.local), func(elements iter.Seq[A]) (A, error) {
		all, ok := reduce(elements, s.merge)
		if !ok {
			return all, errNone
		}
		return all, nil
	})
}

// set merges the partitions in a tree of tasks.
func (s summary[T, A]) set(opts []Option) Set[A] {
	opt := optionsOf(opts)
	opt.partitions = 1
	o := shuffle(flowOf(s.of.op), s.name, opt, s.of.op)
	records := valueRecords(codecFor[A](o))
	mergeAll := reducing(Set[A]{o, records.each}, s.merge)
	merged := setOf(o, func(r *run, emit func(A) error) error { return mergeAll(r, o, emit) })
	local := Set[A]{o, func(r *run, emit func(A) error) error { return s.local(r, o, emit) }}
	o.exchange.write = []func(*run) error{writer(local, o, records.append)}
	o.exchange.combine = writer(merged, o, records.append)
	return merged
}

// MapValue applies f to a value. Every task that reads the result calls f again. For an expensive
// f, use [Map] on a one-element set such as that of [AggregateSet], followed by [Only].
func MapValue[T, U any](v Value[T], f func(T) U) Value[U] {
	return Value[U]{v.flow, v.read, func(r *run) (out U, err error) {
		t, err := v.load(r)
		if err != nil {
			return out, err
		}
		return f(t), nil
	}}
}

// Together combines two values into one.
func Together[V, W any](v Value[V], w Value[W]) Value[Joined[V, W]] {
	return Value[Joined[V, W]]{v.flow, slices.Concat(v.read, w.read), func(r *run) (out Joined[V, W], err error) {
		if out.Left, err = v.load(r); err != nil {
			return out, err
		}
		out.Right, err = w.load(r)
		return out, err
	}}
}

// Set returns a set whose only element is the value.
func (v Value[T]) Set() Set[T] {
	return MapWith(Of(v.flow, []struct{}{{}}), v, func(_ struct{}, value T) T { return value })
}

// with creates a narrow operation whose step depends on a value.
func with[T, V, U any](s Set[T], v Value[V], name string, opts []Option, stepFor func(value V) step[U]) Set[U] {
	out := derive(s, name, opts, func(r *run, o *op, emit func(U) error) error {
		r.at = o
		value, err := v.load(r)
		if err != nil {
			return fmt.Errorf("the value for %s: %w", o, err)
		}
		return stepFor(value)(r, o, emit)
	})
	out.op.beside = v.read
	if f := out.op.flow; v.flow != f {
		f.fail("%s reads a value of another pipeline", out.op)
	}
	return out
}

// MapWith is like [Map], but also passes the value of v to f.
func MapWith[T, V, U any](s Set[T], v Value[V], f func(T, V) U, opts ...Option) Set[U] {
	return with(s, v, "MapWith", opts, func(value V) step[U] {
		return mapping(s, func(t T) U { return f(t, value) })
	})
}

// MapValuesWith is like [MapValues], but also passes the value of v to f.
func MapValuesWith[K, T, V, U any](s Set[Pair[K, T]], v Value[V], f func(T, V) U, opts ...Option) Set[Pair[K, U]] {
	return keepingKeys(with(s, v, "MapValuesWith", opts, func(value V) step[Pair[K, U]] {
		return mapping(s, func(p Pair[K, T]) Pair[K, U] { return PairOf(p.Key, f(p.Value, value)) })
	}))
}

// FlatMapWith is like [FlatMap], but also passes the value of v to f.
func FlatMapWith[T, V, U any](s Set[T], v Value[V], f func(T, V) []U, opts ...Option) Set[U] {
	return with(s, v, "FlatMapWith", opts, func(value V) step[U] {
		return flatMapping(s, func(t T) []U { return f(t, value) })
	})
}

// FilterWith is like [Filter], but also passes the value of v to keep.
func FilterWith[T, V any](s Set[T], v Value[V], keep func(T, V) bool, opts ...Option) Set[T] {
	return keepingKeys(with(s, v, "FilterWith", opts, func(value V) step[T] {
		return filtering(s, func(t T) bool { return keep(t, value) })
	}))
}

// PartitionsWith is like [MapPartitions], but also passes the value of v to f.
func PartitionsWith[T, V, U any](s Set[T], v Value[V], f func(partition int, in iter.Seq[T], value V, emit func(U)) error, opts ...Option) Set[U] {
	return with(s, v, "PartitionsWith", opts, func(value V) step[U] {
		return mappingPartition(s, func(i int, in iter.Seq[T], emit func(U)) error { return f(i, in, value, emit) })
	})
}
