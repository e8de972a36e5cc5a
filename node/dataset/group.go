package dataset

import (
	"iter"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/protocol"
)

// shuffle creates an operation that repartitions its parents.
func shuffle(f *Flow, name string, opt options, parents ...*op) *op {
	o := f.opOf(name, shuffled, opt, parents...)
	o.parts = f.partitionsOf(opt, parents...)
	o.exchange = &exchange{packed: opt.packed}
	return o
}

// codecFor returns the codec for the values that o reads. The pipeline fails if there is none.
func codecFor[T any](o *op) codec[T] {
	c, err := codecOf[T]()
	if err != nil {
		o.flow.fail("%s: %w", o, err)
	}
	return c
}

// pairCodecs is like codecFor, for keys and values.
func pairCodecs[K, V any](o *op) (keyCodec[K], codec[V]) {
	k, err := keyCodecOf[K]()
	if err != nil {
		o.flow.fail("%s: %w", o, err)
	}
	return k, codecFor[V](o)
}

// PartitionByKey partitions pairs by a hash of their keys, and sorts each partition by key. Such
// sets can be joined without a shuffle if they have the same number of partitions.
func PartitionByKey[K, V any](s Set[Pair[K, V]], opts ...Option) Set[Pair[K, V]] {
	o := shuffle(flowOf(s.op), "PartitionByKey", optionsOf(opts), s.op)
	return partitionByKey(o, s)
}

func partitionByKey[K, V any](o *op, s Set[Pair[K, V]]) Set[Pair[K, V]] {
	records := pairRecords(pairCodecs[K, V](o))
	o.hashed = true
	o.exchange.write = []func(*run) error{writer(s, o, records.append)}
	return setOf(o, records.each)
}

// byKey returns s partitioned by key, and shuffles it only if necessary.
func byKey[K, V any](s Set[Pair[K, V]], opt options) Set[Pair[K, V]] {
	if s.op.partitionedFor(opt) {
		return s
	}
	return partitionByKey(shuffle(flowOf(s.op), "PartitionByKey", opt, s.op), s)
}

// ReduceByKey returns one pair for each key, whose value is the key's values combined in order by
// f. Values are also combined before the shuffle, so f must be associative.
func ReduceByKey[K, V any](s Set[Pair[K, V]], f func(V, V) V, opts ...Option) Set[Pair[K, V]] {
	return aggregate(s, "ReduceByKey", func(v V) V { return v }, f, f, opts)
}

// AggregateByKey returns one pair for each key, whose value is an aggregate of the key's values.
// Zero creates an aggregate, add adds a value to one, and merge combines two. Add and merge may
// modify and return their first argument.
func AggregateByKey[K, V, A any](s Set[Pair[K, V]], zero func() A, add func(A, V) A, merge func(A, A) A, opts ...Option) Set[Pair[K, A]] {
	return aggregate(s, "AggregateByKey", func(v V) A { return add(zero(), v) }, add, merge, opts)
}

func aggregate[K, V, A any](s Set[Pair[K, V]], name string, first func(V) A, add func(A, V) A, merge func(A, A) A, opts []Option) Set[Pair[K, A]] {
	opt, f := optionsOf(opts), flowOf(s.op)
	if s.op.partitionedFor(opt) {
		return aggregateHere(s, name, first, add, opt)
	}
	o := shuffle(f, name, opt, s.op)
	k, a := pairCodecs[K, A](o)
	o.hashed = true
	o.exchange.write = []func(*run) error{writeCombined(s, o, k, a, first, add)}
	return setOf(o, func(r *run, emit func(Pair[K, A]) error) error {
		return r.groups(0, func(c *cursor, key []byte) error {
			k, err := k.decode(key)
			if err != nil {
				return err
			}
			var all A
			begun := false
			for v := range values(c, key, a) {
				r.at = o
				if begun {
					all = merge(all, v)
				} else {
					all, begun = v, true
				}
			}
			if c.err != nil {
				return c.err
			}
			return emit(Pair[K, A]{k, all})
		})
	})
}

// aggregateHere aggregates pairs that are already partitioned and sorted by key.
func aggregateHere[K, V, A any](s Set[Pair[K, V]], name string, first func(V) A, add func(A, V) A, opt options) Set[Pair[K, A]] {
	o := flowOf(s.op).opOf(name, narrow, opt, s.op)
	o.hashed = true
	k, _ := pairCodecs[K, A](o)
	return setOf(o, func(r *run, emit func(Pair[K, A]) error) error {
		var group Pair[K, A]
		var key, next []byte
		begun := false
		err := s.each(r, func(p Pair[K, V]) error {
			next = k.append(next[:0], p.Key)
			r.at = o
			if begun && string(next) == string(key) {
				group.Value = add(group.Value, p.Value)
				return nil
			}
			if begun {
				if err := emit(group); err != nil {
					return err
				}
				r.at = o
			}
			begun, key, next = true, next, key
			group = Pair[K, A]{p.Key, first(p.Value)}
			return nil
		})
		if err == nil && begun {
			err = emit(group)
		}
		return err
	})
}

// groups calls each for every key of stream i. The function may read the key's values.
func (r *run) groups(i int, each func(c *cursor, key []byte) error) error {
	c, err := r.cursor(i)
	if err != nil {
		return err
	}
	var key []byte
	for c.more {
		key = append(key[:0], c.rec.Key...)
		if err := each(c, key); err != nil {
			return err
		}
		if err := c.skip(key); err != nil {
			return err
		}
	}
	return c.err
}

// GroupByKey returns one pair for each key, with all its values in order. It holds the values of
// one key in memory; [MapGroups] does not.
func GroupByKey[K, V any](s Set[Pair[K, V]], opts ...Option) Set[Pair[K, []V]] {
	if opt := optionsOf(opts); s.op.partitionedFor(opt) {
		return aggregateHere(s, "GroupByKey", func(v V) []V { return []V{v} }, func(all []V, v V) []V { return append(all, v) }, opt)
	}
	out := mapGroups(s, "GroupByKey", nil, func(k K, in iter.Seq[V], emit func(Pair[K, []V])) {
		emit(PairOf(k, slices.Collect(in)))
	}, opts)
	out.op.hashed = true
	return out
}

// MapGroups calls f with each key and its values in order, and returns everything that f emits. The
// values are streamed: f can iterate over them once, and may stop early.
func MapGroups[K, V, U any](s Set[Pair[K, V]], f func(k K, values iter.Seq[V], emit func(U)), opts ...Option) Set[U] {
	return mapGroups(s, "MapGroups", nil, f, opts)
}

// MapSortedGroups is like [MapGroups], but the shuffle sorts the values of each key by the result
// of order.
func MapSortedGroups[K, V, O, U any](s Set[Pair[K, V]], order func(V) O, f func(k K, values iter.Seq[V], emit func(U)), opts ...Option) Set[U] {
	const name = "MapSortedGroups"
	return mapGroups(s, name, sortKey(flowOf(s.op), name, order, optionsOf(opts)), f, opts)
}

func mapGroups[K, V, U any](s Set[Pair[K, V]], name string, order func([]byte, V) []byte, f func(K, iter.Seq[V], func(U)), opts []Option) Set[U] {
	o, k, v := toGroup(s, name, order, optionsOf(opts))
	return setOf(o, func(r *run, emit func(U) error) error {
		e := &emitter[U]{r: r, op: o, emit: emit}
		send := e.send
		return r.groups(0, func(c *cursor, key []byte) error {
			k, err := k.decode(key)
			if err != nil {
				return err
			}
			r.at = o
			f(k, values(c, key, v), send)
			return e.err
		})
	})
}

// toGroup creates an operation that reads pairs sorted by key, with a shuffle if necessary.
func toGroup[K, V any](s Set[Pair[K, V]], name string, order func([]byte, V) []byte, opt options) (*op, keyCodec[K], codec[V]) {
	f := flowOf(s.op)
	if order == nil && s.op.partitionedFor(opt) {
		o := f.opOf(name, zipped, opt, s.op)
		o.parts = s.op.parts
		k, v := pairCodecs[K, V](o)
		return o, k, v
	}
	o := shuffle(f, name, opt, s.op)
	k, v := pairCodecs[K, V](o)
	records := pairRecords(k, v)
	o.exchange.write = []func(*run) error{writer(s, o, func(to *record.Record, p Pair[K, V]) error {
		if order != nil {
			to.Order = order(to.Order[:0], p.Value)
		}
		return records.append(to, p)
	})}
	return o, k, v
}

// partitionedFor reports whether the pairs are already partitioned by key as opt requires.
func (o *op) partitionedFor(opt options) bool {
	return o.hashed && (opt.partitions == 0 || opt.partitions == o.parts)
}

// Distinct returns each element once. It does not preserve the order. Two elements are equal if
// their encodings are.
func Distinct[T any](s Set[T], opts ...Option) Set[T] {
	o := shuffle(flowOf(s.op), "Distinct", optionsOf(opts), s.op)
	c := codecFor[T](o)
	o.exchange.write = []func(*run) error{func(r *run) error {
		var to record.Record
		seen := seenKeys{}
		return s.each(r, func(v T) (err error) {
			if to.Key, err = c.append(to.Key[:0], v); err != nil || seen.again(to.Key) {
				return err
			}
			return r.out.Write(to)
		})
	}}
	return setOf(o, func(r *run, emit func(T) error) error {
		return r.groups(0, func(_ *cursor, key []byte) error {
			v, err := c.decode(key)
			if err != nil {
				return err
			}
			return emit(v)
		})
	})
}

// Repartition distributes the elements round-robin, so that the partitions have nearly equal
// lengths.
func Repartition[T any](s Set[T], opts ...Option) Set[T] {
	o := shuffle(flowOf(s.op), "Repartition", optionsOf(opts), s.op)
	if err := s.op.needCode(); err != nil {
		o.flow.fail("%s: %w", o, err)
	}
	o.exchange.by = protocol.ByTurns
	o.exchange.write = []func(*run) error{s.op.write}
	return setOf(o, eachStored[T])
}

// Coalesce merges adjacent partitions into at most the given number, and preserves the order.
func Coalesce[T any](s Set[T], partitions int, opts ...Option) Set[T] {
	f := flowOf(s.op)
	if partitions < 1 {
		f.fail("Coalesce: %d partitions, but there must be at least 1", partitions)
		partitions = 1
	}
	return gather(f, "Coalesce", optionsOf(opts), s, partitions)
}

// gather merges the partitions of s into at most the given number.
func gather[T any](f *Flow, name string, opt options, s Set[T], partitions int) Set[T] {
	o := f.opOf(name, gathered, opt, s.op)
	o.width = -partitions
	switch {
	case partitions == 1:
		o.parts = 1
	case s.op.parts > 0:
		width := (s.op.parts + partitions - 1) / partitions
		o.parts = (s.op.parts + width - 1) / width
	}
	return setOf(o, eachStored[T])
}

// Union concatenates sets. It keeps duplicates.
func Union[T any](s Set[T], others ...Set[T]) Set[T] {
	f := flowOf(s.op)
	parents, parts, unknown := []*op{s.op}, s.op.parts, s.op.parts == 0
	for _, other := range others {
		flowOf(other.op)
		parents = append(parents, other.op)
		parts += other.op.parts
		unknown = unknown || other.op.parts == 0
	}
	o := f.opOf("Union", joined, options{}, parents...)
	if len(parents) > protocol.MaxParents {
		f.fail("%s: %d sets, but the limit is %d", o, len(parents), protocol.MaxParents)
	}
	if !unknown {
		o.parts = parts
	}
	return setOf(o, eachStored[T])
}
