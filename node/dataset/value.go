package dataset

import (
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/meshnode/meshnode/internal/exec/record"
)

// Value is one value that is computed before what reads it, and that functions of
// other sets are given: see MapWith. Every task that reads it holds it in memory,
// and none may change it.
type Value[T any] struct {
	flow *Flow
	read []*op // what must lie beside whoever loads it
	load func(r *run) (T, error)
}

// valueOf is the value that load makes of all elements of a set.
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
					if err == io.EOF { // a reader's own end is never wrapped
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

// maxScattered is how many partitions are read as they lie by every task that
// wants all of them.
const maxScattered = 8

// Collect is the slice of all elements.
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

// CollectMap is the map of all pairs; of several with one key, the last one.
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
var errNone = errors.New("the set that the value is made of is empty")

// Only is the element of a set that has one, or its first.
func Only[T any](s Set[T]) Value[T] {
	return valueOf(s, func(elements iter.Seq2[T, error]) (v T, err error) {
		for v, err := range elements {
			return v, err
		}
		return v, errNone
	})
}

// Aggregate adds all elements to one aggregate, in their order. Each partition
// begins with zero, to which add adds its elements; merge makes one of two, in a
// tree. Both may change their first argument and return it.
func Aggregate[T, A any](s Set[T], zero func() A, add func(A, T) A, merge func(A, A) A, opts ...Option) Value[A] {
	return summary[T, A]{s, "Aggregate", aggregating(s, zero, add), merge}.value(opts)
}

// AggregateSet is Aggregate as a set of one element.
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

// Reduce combines all elements by f two by two, in their order; f must be
// associative. An empty set has no such value, and who reads it fails.
func Reduce[T any](s Set[T], f func(T, T) T, opts ...Option) Value[T] {
	return summary[T, T]{s, "Reduce", reducing(s, f), f}.value(opts)
}

// ReduceSet is Reduce as a set of one element, or of none.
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

// Count is how many elements there are.
func Count[T any](s Set[T], opts ...Option) Value[int64] {
	return summary[T, int64]{s, "Count", counting(s), plus}.value(opts)
}

// CountSet is Count as a set of one element.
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

// summary is what is made of each partition by local, and of those by merge, in
// the order of the partitions.
type summary[T, A any] struct {
	of    Set[T]
	name  string
	local func(r *run, o *op) (Maybe[A], error)
	merge func(A, A) A
}

// value has whoever reads a value merge what few partitions gave: that spares a
// stage. That of more comes down a tree.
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

// set merges in a tree of tasks.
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
	o.deal.write = []func(*run) error{func(r *run) error {
		all, err := s.local(r, o)
		return write(r, all, err)
	}}
	o.deal.combine = func(r *run) error {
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

// MapValue is f of a value. Whoever reads it computes it; what is long to compute
// belongs into a set of one element, as of AggregateSet, whose Only is the value.
func MapValue[T, U any](v Value[T], f func(T) U) Value[U] {
	return Value[U]{v.flow, v.read, func(r *run) (out U, err error) {
		t, err := v.load(r)
		if err != nil {
			return out, err
		}
		return f(t), nil
	}}
}

// Together are two values as one.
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

// Set is a set of one element, the value.
func (v Value[T]) Set() Set[T] {
	return MapWith(Of(v.flow, []struct{}{{}}), v, func(_ struct{}, value T) T { return value })
}

// with is a narrow operation that is given a value.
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

// MapWith gives f of each element and the value.
func MapWith[T, V, U any](s Set[T], v Value[V], f func(T, V) U, opts ...Option) Set[U] {
	return with(s, v, "MapWith", opts, func(value V, r *run, o *op, emit func(U) error) error {
		return s.run(r, func(t T) error {
			r.at = o
			return emit(f(t, value))
		})
	})
}

// MapValuesWith gives each pair with f of its value and v. Pairs stay in their
// partitions.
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

// FlatMapWith gives all that f makes of each element and the value.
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

// FilterWith gives the elements that keep is true of, with the value.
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

// PartitionsWith is MapPartitions, given the value.
func PartitionsWith[T, V, U any](s Set[T], v Value[V], f func(partition int, in iter.Seq[T], value V, emit func(U)) error, opts ...Option) Set[U] {
	return with(s, v, "PartitionsWith", opts, func(value V, r *run, o *op, emit func(U) error) error {
		return partition(r, s, o, emit, func(in iter.Seq[T], send func(U)) error { return f(r.inv.Index, in, value, send) })
	})
}
