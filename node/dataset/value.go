package dataset

import (
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/meshnode/meshnode/internal/dataflow/record"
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
func valueOf[S, T any](s Set[S], load func(elements iter.Seq2[S, error]) (T, error)) Value[T] {
	f := flowOf(s.op)
	if s.op.parts == 0 || s.op.parts > maxScattered {
		s = gather(f, "Gather", options{}, s, 1)
	}
	return Value[T]{f, []*op{s.op}, func(r *run) (out T, err error) {
		records, err := recordsOf[S]()
		if err != nil {
			return out, err
		}
		err = r.besideRecords(s.op, func(in *record.Reader) error {
			out, err = load(func(yield func(S, error) bool) {
				for {
					rec, err := in.Next()
					if err == io.EOF { // readers return io.EOF unwrapped
						return
					}
					var v S
					if err == nil {
						v, err = records.decode(rec)
					}
					if !yield(v, err) || err != nil {
						return
					}
				}
			})
			return err
		})
		return out, err
	}}
}

// maxScattered is the largest number of partitions that tasks read directly as side data. More
// partitions are gathered into one first.
const maxScattered = 8

// Collect returns all elements as a slice.
func Collect[T any](s Set[T]) Value[[]T] {
	return valueOf(s, func(elements iter.Seq2[T, error]) (all []T, err error) {
		for v, err := range elements {
			if err != nil {
				return nil, err
			}
			all = append(all, v)
		}
		return all, nil
	})
}

// CollectMap returns all pairs as a map. If a key occurs more than once, the last pair wins.
func CollectMap[K comparable, V any](s Set[Pair[K, V]]) Value[map[K]V] {
	return valueOf(s, func(elements iter.Seq2[Pair[K, V], error]) (map[K]V, error) {
		all := map[K]V{}
		for p, err := range elements {
			if err != nil {
				return nil, err
			}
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
	return valueOf(s, func(elements iter.Seq2[T, error]) (v T, err error) {
		for v, err := range elements {
			return v, err
		}
		return v, errNone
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

func aggregating[T, A any](s Set[T], zero func() A, add func(A, T) A) func(r *run, o *op) (Maybe[A], error) {
	return func(r *run, o *op) (Maybe[A], error) {
		r.at = o
		all := zero()
		err := s.run(r, func(v T) error {
			r.at = o
			all = add(all, v)
			return nil
		})
		return Maybe[A]{all, true}, err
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

func reducing[T any](s Set[T], f func(T, T) T) func(r *run, o *op) (Maybe[T], error) {
	return func(r *run, o *op) (all Maybe[T], err error) {
		err = s.run(r, func(v T) error {
			if r.at = o; all.OK {
				v = f(all.Value, v)
			}
			all = Maybe[T]{v, true}
			return nil
		})
		return all, err
	}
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

func counting[T any](s Set[T]) func(r *run, o *op) (Maybe[int64], error) {
	return func(r *run, _ *op) (Maybe[int64], error) {
		n := int64(0)
		err := s.run(r, func(T) error { n++; return nil })
		return Maybe[int64]{n, true}, err
	}
}

// summary reduces each partition with local, and combines the results with merge in partition
// order.
type summary[T, A any] struct {
	of    Set[T]
	name  string
	local func(r *run, o *op) (Maybe[A], error)
	merge func(A, A) A
}

// value returns the summary as a Value. With few partitions, each reader merges them itself, which
// saves a stage. With more, a tree of tasks does.
func (s summary[T, A]) value(opts []Option) Value[A] {
	if n := s.of.op.parts; n == 0 || n > maxScattered {
		return Only(s.set(opts))
	}
	o := flowOf(s.of.op).opOf(s.name, narrow, optionsOf(opts), s.of.op)
	partials := setOf(o, func(r *run, emit func(A) error) error {
		all, err := s.local(r, o)
		if err != nil || !all.OK {
			return err
		}
		return emit(all.Value)
	})
	return valueOf(partials, func(elements iter.Seq2[A, error]) (A, error) {
		var all Maybe[A]
		for v, err := range elements {
			if err != nil {
				return all.Value, err
			}
			if all.OK {
				v = s.merge(all.Value, v)
			}
			all = Maybe[A]{v, true}
		}
		if !all.OK {
			return all.Value, errNone
		}
		return all.Value, nil
	})
}

// set merges the partitions in a tree of tasks.
func (s summary[T, A]) set(opts []Option) Set[A] {
	opt := optionsOf(opts)
	opt.partitions = 1
	o := shuffle(flowOf(s.of.op), s.name, opt, s.of.op)
	c, err := codecOf[A]()
	if err != nil {
		o.flow.fail("%s: %w", o, err)
	}
	write := func(r *run, all Maybe[A], err error) error {
		if err != nil || !all.OK {
			return err
		}
		value, err := c.append(nil, all.Value)
		if err != nil {
			return err
		}
		return r.out.Write(record.Record{Value: value})
	}
	mergeAll := func(r *run) (all Maybe[A], err error) {
		err = r.groups(0, func(in *cursor, key []byte) error {
			for v := range values(in, key, c) {
				if r.at = o; all.OK {
					v = s.merge(all.Value, v)
				}
				all = Maybe[A]{v, true}
			}
			return in.err
		})
		return all, err
	}
	o.exchange.write = []func(*run) error{func(r *run) error {
		all, err := s.local(r, o)
		return write(r, all, err)
	}}
	o.exchange.combine = func(r *run) error {
		all, err := mergeAll(r)
		return write(r, all, err)
	}
	return setOf(o, func(r *run, emit func(A) error) error {
		all, err := mergeAll(r)
		if err != nil || !all.OK {
			return err
		}
		return emit(all.Value)
	})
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
	read := append(append([]*op{}, v.read...), w.read...)
	return Value[Joined[V, W]]{v.flow, read, func(r *run) (out Joined[V, W], err error) {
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

// with creates a narrow operation that receives a value.
func with[T, V, U any](s Set[T], v Value[V], name string, opts []Option, each func(value V, r *run, o *op, emit func(U) error) error) Set[U] {
	f := flowOf(s.op)
	o := f.opOf(name, narrow, optionsOf(opts), s.op)
	o.beside = v.read
	if v.flow != f {
		f.fail("%s reads a value of another pipeline", o)
	}
	return setOf(o, func(r *run, emit func(U) error) error {
		r.at = o
		value, err := v.load(r)
		if err != nil {
			return fmt.Errorf("the value for %s: %w", o, err)
		}
		return each(value, r, o, emit)
	})
}

// MapWith is like [Map], but also passes the value of v to f.
func MapWith[T, V, U any](s Set[T], v Value[V], f func(T, V) U, opts ...Option) Set[U] {
	return with(s, v, "MapWith", opts, func(value V, r *run, o *op, emit func(U) error) error {
		return s.run(r, func(t T) error {
			r.at = o
			return emit(f(t, value))
		})
	})
}

// MapValuesWith is like [MapValues], but also passes the value of v to f.
func MapValuesWith[K, T, V, U any](s Set[Pair[K, T]], v Value[V], f func(T, V) U, opts ...Option) Set[Pair[K, U]] {
	out := with(s, v, "MapValuesWith", opts, func(value V, r *run, o *op, emit func(Pair[K, U]) error) error {
		return s.run(r, func(p Pair[K, T]) error {
			r.at = o
			return emit(Pair[K, U]{p.Key, f(p.Value, value)})
		})
	})
	out.op.hashed = s.op.hashed
	return out
}

// FlatMapWith is like [FlatMap], but also passes the value of v to f.
func FlatMapWith[T, V, U any](s Set[T], v Value[V], f func(T, V) []U, opts ...Option) Set[U] {
	return with(s, v, "FlatMapWith", opts, func(value V, r *run, o *op, emit func(U) error) error {
		return s.run(r, func(t T) error {
			r.at = o
			for _, u := range f(t, value) {
				if err := emit(u); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// FilterWith is like [Filter], but also passes the value of v to keep.
func FilterWith[T, V any](s Set[T], v Value[V], keep func(T, V) bool, opts ...Option) Set[T] {
	out := with(s, v, "FilterWith", opts, func(value V, r *run, o *op, emit func(T) error) error {
		return s.run(r, func(t T) error {
			if r.at = o; keep(t, value) {
				return emit(t)
			}
			return nil
		})
	})
	out.op.hashed = s.op.hashed
	return out
}

// PartitionsWith is like [MapPartitions], but also passes the value of v to f.
func PartitionsWith[T, V, U any](s Set[T], v Value[V], f func(partition int, in iter.Seq[T], value V, emit func(U)) error, opts ...Option) Set[U] {
	return with(s, v, "PartitionsWith", opts, func(value V, r *run, o *op, emit func(U) error) error {
		return partition(r, s, o, emit, func(in iter.Seq[T], send func(U)) error { return f(r.inv.Index, in, value, send) })
	})
}
