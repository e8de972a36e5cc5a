package dataset

import (
	"errors"
	"iter"
	"slices"
)

// pairing is an operation that reads matching partitions of two sets of pairs.
type pairing[K, V, W any] struct {
	op *op
	k  keyCodec[K]
	v  codec[V]
	w  codec[W]
}

// pairUp creates an operation over both sets. If one is already partitioned by key, only the other
// is shuffled. If both are, neither is.
func pairUp[K, V, W any](name string, a Set[Pair[K, V]], b Set[Pair[K, W]], opts []Option) pairing[K, V, W] {
	opt, f := optionsOf(opts), flowOf(a.op)
	flowOf(b.op)
	var out pairing[K, V, W]
	switch {
	case a.op.partitionedFor(opt):
		to := opt
		to.label, to.partitions = "", a.op.parts
		b = byKey(b, to)
	case b.op.partitionedFor(opt):
		to := opt
		to.label, to.partitions = "", b.op.parts
		a = byKey(a, to)
	default:
		o := shuffle(f, name, opt, a.op, b.op)
		out.take(o)
		o.exchange.write = []func(*run) error{
			writer(a, o, pairRecords(out.k, out.v).append), writer(b, o, pairRecords(out.k, out.w).append),
		}
		return out
	}
	o := f.opOf(name, zipped, opt, a.op, b.op)
	o.parts = a.op.parts
	out.take(o)
	return out
}

func (p *pairing[K, V, W]) take(o *op) {
	p.op = o
	p.k, p.v = pairCodecs[K, V](o)
	_, p.w = pairCodecs[K, W](o)
}

// groups calls each for every key of either set, in order, with a cursor for each set.
func (p *pairing[K, V, W]) groups(r *run, each func(k K, key []byte, a, b *cursor) error) error {
	a, err := r.cursor(0)
	if err != nil {
		return err
	}
	b, err := r.cursor(1)
	if err != nil {
		return err
	}
	var key []byte
	for a.more || b.more {
		least := a
		if !a.more || b.more && string(b.rec.Key) < string(a.rec.Key) {
			least = b
		}
		key = append(key[:0], least.rec.Key...)
		k, err := p.k.decode(key)
		if err != nil {
			return err
		}
		if err := each(k, key, a, b); err != nil {
			return err
		}
		if err := errors.Join(a.skip(key), b.skip(key)); err != nil {
			return err
		}
	}
	return errors.Join(a.err, b.err)
}

// CoGroup returns one pair for each key of either set, with its values from both. It holds the
// values of one key in memory; [CoGroupMap] does not.
func CoGroup[K, V, W any](a Set[Pair[K, V]], b Set[Pair[K, W]], opts ...Option) Set[Pair[K, Groups[V, W]]] {
	out := coGroup("CoGroup", a, b, func(k K, vs iter.Seq[V], ws iter.Seq[W], emit func(Pair[K, Groups[V, W]])) {
		emit(PairOf(k, Groups[V, W]{slices.Collect(vs), slices.Collect(ws)}))
	}, opts)
	out.op.hashed = true
	return out
}

// CoGroupMap calls f with each key of either set and its values from both, and returns everything
// that f emits. The values are streamed: f can iterate over them once, and may stop early.
func CoGroupMap[K, V, W, U any](a Set[Pair[K, V]], b Set[Pair[K, W]], f func(k K, vs iter.Seq[V], ws iter.Seq[W], emit func(U)), opts ...Option) Set[U] {
	return coGroup("CoGroupMap", a, b, f, opts)
}

func coGroup[K, V, W, U any](name string, a Set[Pair[K, V]], b Set[Pair[K, W]], f func(K, iter.Seq[V], iter.Seq[W], func(U)), opts []Option) Set[U] {
	p := pairUp(name, a, b, opts)
	return setOf(p.op, func(r *run, emit func(U) error) error {
		e := &emitter[U]{r: r, op: p.op, emit: emit}
		send := e.send
		return p.groups(r, func(k K, key []byte, a, b *cursor) error {
			r.at = p.op
			f(k, values(a, key, p.v), values(b, key, p.w), send)
			return e.err
		})
	})
}

// Join returns a pair for each combination of a left and a right value with the same key. The left
// values are streamed. A key's right values are held in memory, and spill to disk above 8 MiB, so
// put the set with more values per key on the left.
func Join[K, V, W any](a Set[Pair[K, V]], b Set[Pair[K, W]], opts ...Option) Set[Pair[K, Joined[V, W]]] {
	return join("Join", a, b, false, false, func(v Maybe[V], w Maybe[W]) Joined[V, W] { return Joined[V, W]{v.Value, w.Value} }, opts)
}

// LeftJoin is like [Join], but also returns the unmatched pairs of the left set.
func LeftJoin[K, V, W any](a Set[Pair[K, V]], b Set[Pair[K, W]], opts ...Option) Set[Pair[K, Joined[V, Maybe[W]]]] {
	return join("LeftJoin", a, b, true, false, func(v Maybe[V], w Maybe[W]) Joined[V, Maybe[W]] { return Joined[V, Maybe[W]]{v.Value, w} }, opts)
}

// RightJoin is like [Join], but also returns the unmatched pairs of the right set.
func RightJoin[K, V, W any](a Set[Pair[K, V]], b Set[Pair[K, W]], opts ...Option) Set[Pair[K, Joined[Maybe[V], W]]] {
	return join("RightJoin", a, b, false, true, func(v Maybe[V], w Maybe[W]) Joined[Maybe[V], W] { return Joined[Maybe[V], W]{v, w.Value} }, opts)
}

// OuterJoin is like [Join], but also returns the unmatched pairs of both sets.
func OuterJoin[K, V, W any](a Set[Pair[K, V]], b Set[Pair[K, W]], opts ...Option) Set[Pair[K, Joined[Maybe[V], Maybe[W]]]] {
	return join("OuterJoin", a, b, true, true, func(v Maybe[V], w Maybe[W]) Joined[Maybe[V], Maybe[W]] {
		return Joined[Maybe[V], Maybe[W]]{v, w}
	}, opts)
}

func join[K, V, W, J any](name string, a Set[Pair[K, V]], b Set[Pair[K, W]], left, right bool, of func(Maybe[V], Maybe[W]) J, opts []Option) Set[Pair[K, J]] {
	p := pairUp(name, a, b, opts)
	p.op.hashed = true
	return setOf(p.op, func(r *run, emit func(Pair[K, J]) error) error {
		spill := spill[W]{scratch: r.scratch, codec: p.w}
		defer spill.close()
		return p.groups(r, func(k K, key []byte, a, b *cursor) error {
			give := func(v Maybe[V], w Maybe[W]) error { return emit(Pair[K, J]{k, of(v, w)}) }
			switch {
			case !b.at(key) && !left, !a.at(key) && !right:
				return nil
			case !b.at(key):
				for v := range values(a, key, p.v) {
					if err := give(Maybe[V]{v, true}, Maybe[W]{}); err != nil {
						return err
					}
				}
			case !a.at(key):
				for w := range values(b, key, p.w) {
					if err := give(Maybe[V]{}, Maybe[W]{w, true}); err != nil {
						return err
					}
				}
			default:
				return p.product(key, a, b, &spill, func(v V, w W) error { return give(Maybe[V]{v, true}, Maybe[W]{w, true}) })
			}
			return nil
		})
	})
}

// product yields the cross product of a key's values. It buffers the right values unless there is
// only one left value.
func (p *pairing[K, V, W]) product(key []byte, a, b *cursor, kept *spill[W], give func(V, W) error) error {
	first, err := p.v.decode(a.rec.Value)
	if err != nil {
		return err
	}
	a.next()
	if !a.at(key) {
		for w := range values(b, key, p.w) {
			if err := give(first, w); err != nil {
				return err
			}
		}
		return b.err
	}
	if err := kept.fill(b, key); err != nil {
		return err
	}
	each := func(v V) error { return kept.each(a.r, func(w W) error { return give(v, w) }) }
	if err := each(first); err != nil {
		return err
	}
	for v := range values(a, key, p.v) {
		if err := each(v); err != nil {
			return err
		}
	}
	return a.err
}

// BroadcastJoin is like [Join], but every task holds the right set in memory, so the left set is
// not shuffled.
func BroadcastJoin[K, V, W any](a Set[Pair[K, V]], small Set[Pair[K, W]], opts ...Option) Set[Pair[K, Joined[V, W]]] {
	f := flowOf(a.op)
	k, err := keyCodecOf[K]()
	if err != nil {
		f.fail("BroadcastJoin: %w", err)
	}
	table := valueOf(small, func(elements iter.Seq[Pair[K, W]]) (map[string][]W, error) {
		all := map[string][]W{}
		for p := range elements {
			key := string(k.append(nil, p.Key))
			all[key] = append(all[key], p.Value)
		}
		return all, nil
	})
	return keepingKeys(with(a, table, "BroadcastJoin", opts, func(table map[string][]W) step[Pair[K, Joined[V, W]]] {
		return func(r *run, _ *op, emit func(Pair[K, Joined[V, W]]) error) error {
			var key []byte
			return a.each(r, func(p Pair[K, V]) error {
				key = k.append(key[:0], p.Key)
				return emitAll(table[string(key)], func(w W) error { return emit(PairOf(p.Key, Joined[V, W]{p.Value, w})) })
			})
		}
	}))
}
