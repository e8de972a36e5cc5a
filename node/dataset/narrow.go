package dataset

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
)

// step computes the task's partition of the narrow operation o.
type step[T any] func(r *run, o *op, emit func(T) error) error

// derive creates a narrow operation of s.
func derive[T, U any](s Set[T], name string, opts []Option, each step[U]) Set[U] {
	o := flowOf(s.op).opOf(name, narrow, optionsOf(opts), s.op)
	return setOf(o, func(r *run, emit func(U) error) error { return each(r, o, emit) })
}

// keepingKeys records that a narrow operation leaves keys as they are, and so keeps the partitioning.
func keepingKeys[T any](s Set[T]) Set[T] {
	s.op.hashed = s.op.parents[0].hashed
	return s
}

// Map returns the result of f for each element.
func Map[T, U any](s Set[T], f func(T) U, opts ...Option) Set[U] {
	return derive(s, "Map", opts, mapping(s, f))
}

func mapping[T, U any](s Set[T], f func(T) U) step[U] {
	return func(r *run, o *op, emit func(U) error) error {
		return s.each(r, func(v T) error {
			r.at = o
			return emit(f(v))
		})
	}
}

// TryMap is like [Map], but f can return an error, which fails the job.
func TryMap[T, U any](s Set[T], f func(T) (U, error), opts ...Option) Set[U] {
	return derive(s, "TryMap", opts, func(r *run, o *op, emit func(U) error) error {
		return s.each(r, func(v T) error {
			r.at = o
			u, err := f(v)
			if err != nil {
				return fmt.Errorf("%s: %w", o, err)
			}
			return emit(u)
		})
	})
}

// FlatMap returns the concatenated results of f for each element.
func FlatMap[T, U any](s Set[T], f func(T) []U, opts ...Option) Set[U] {
	return derive(s, "FlatMap", opts, flatMapping(s, f))
}

func flatMapping[T, U any](s Set[T], f func(T) []U) step[U] {
	return func(r *run, o *op, emit func(U) error) error {
		return s.each(r, func(v T) error {
			r.at = o
			return emitAll(f(v), emit)
		})
	}
}

// Expand returns everything that f emits for each element. Unlike [FlatMap], it needs no slices.
func Expand[T, U any](s Set[T], f func(v T, emit func(U)), opts ...Option) Set[U] {
	return derive(s, "Expand", opts, func(r *run, o *op, emit func(U) error) error {
		e := &emitter[U]{r: r, op: o, emit: emit}
		send := e.send
		return s.each(r, func(v T) error {
			r.at = o
			f(v, send)
			return e.err
		})
	})
}

// Filter returns the elements for which keep returns true.
func Filter[T any](s Set[T], keep func(T) bool, opts ...Option) Set[T] {
	return keepingKeys(derive(s, "Filter", opts, filtering(s, keep)))
}

func filtering[T any](s Set[T], keep func(T) bool) step[T] {
	return func(r *run, o *op, emit func(T) error) error {
		return s.each(r, func(v T) error {
			r.at = o
			if keep(v) {
				return emit(v)
			}
			return nil
		})
	}
}

// MapPartitions calls f for each partition, and returns everything that f emits. The function can
// iterate over the partition once, and may stop early. An error from f fails the job.
func MapPartitions[T, U any](s Set[T], f func(partition int, in iter.Seq[T], emit func(U)) error, opts ...Option) Set[U] {
	return derive(s, "MapPartitions", opts, mappingPartition(s, f))
}

func mappingPartition[T, U any](s Set[T], f func(int, iter.Seq[T], func(U)) error) step[U] {
	return func(r *run, o *op, emit func(U) error) error {
		var failed error
		e := &emitter[U]{r: r, op: o, emit: emit}
		r.at = o
		err := f(r.inv.Index, from(r, s, o, &failed), e.send)
		if err != nil {
			err = fmt.Errorf("%s: %w", o, err)
		}
		return cmp.Or(e.err, failed, err)
	}
}

// MapValues replaces the value of each pair with the result of f. It preserves the partitioning.
func MapValues[K, V, W any](s Set[Pair[K, V]], f func(V) W, opts ...Option) Set[Pair[K, W]] {
	pair := func(p Pair[K, V]) Pair[K, W] { return PairOf(p.Key, f(p.Value)) }
	return keepingKeys(derive(s, "MapValues", opts, mapping(s, pair)))
}

// MapPairs is like [MapValues], but f also receives the key.
func MapPairs[K, V, W any](s Set[Pair[K, V]], f func(K, V) W, opts ...Option) Set[Pair[K, W]] {
	pair := func(p Pair[K, V]) Pair[K, W] { return PairOf(p.Key, f(p.Key, p.Value)) }
	return keepingKeys(derive(s, "MapPairs", opts, mapping(s, pair)))
}

// KeyBy pairs each element with the key that the function returns for it.
func KeyBy[K, T any](s Set[T], key func(T) K, opts ...Option) Set[Pair[K, T]] {
	return derive(s, "KeyBy", opts, mapping(s, func(v T) Pair[K, T] { return PairOf(key(v), v) }))
}

// Keys returns the key of each pair.
func Keys[K, V any](s Set[Pair[K, V]], opts ...Option) Set[K] {
	return derive(s, "Keys", opts, mapping(s, func(p Pair[K, V]) K { return p.Key }))
}

// Values returns the value of each pair.
func Values[K, V any](s Set[Pair[K, V]], opts ...Option) Set[V] {
	return derive(s, "Values", opts, mapping(s, func(p Pair[K, V]) V { return p.Value }))
}

// Sample keeps each element with probability fraction. The same input and seed select the same
// elements on every mesh.
func Sample[T any](s Set[T], fraction float64, seed uint64, opts ...Option) Set[T] {
	out := derive(s, "Sample", opts, func(r *run, o *op, emit func(T) error) error {
		rng := rand.New(rand.NewPCG(seed, uint64(r.inv.Index)))
		below := uint64(math.Ldexp(fraction, 53)) // a fraction of 1 exceeds every 53-bit value
		return filtering(s, func(T) bool { return rng.Uint64()>>11 < below })(r, o, emit)
	})
	if !(fraction >= 0 && fraction <= 1) {
		out.op.flow.fail("%s: the fraction must be from 0 to 1, not %g", out.op, fraction)
	}
	return keepingKeys(out)
}

// Cache stores the elements where they are computed, so that later stages do not recompute them.
func Cache[T any](s Set[T], opts ...Option) Set[T] {
	out := derive(s, "Cache", opts, func(r *run, _ *op, emit func(T) error) error { return s.each(r, emit) })
	out.op.cached = true
	return keepingKeys(out)
}
