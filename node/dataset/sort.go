package dataset

import (
	"bytes"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/protocol"
)

// sortKey returns a function that appends an element's encoded sort key.
func sortKey[T, K any](f *Flow, name string, key func(T) K, opt options) func(dst []byte, v T) []byte {
	keys, err := keyCodecOf[K]()
	if err != nil {
		f.fail("%s: %w", name, err)
	}
	if opt.descending {
		return func(dst []byte, v T) []byte { return keys.inverted(dst, key(v)) }
	}
	return func(dst []byte, v T) []byte { return keys.append(dst, key(v)) }
}

// SortBy sorts the elements by key, across all partitions. The sort is stable. It reads its input
// twice, first for a sample that balances the partitions.
func SortBy[T, K any](s Set[T], key func(T) K, opts ...Option) Set[T] {
	opt, f := optionsOf(opts), flowOf(s.op)
	o := shuffle(f, "SortBy", opt, s.op)
	ranks := sortKey(f, "SortBy", key, opt)
	c := codecFor[T](o)
	rank := func(to *record.Record, v T) error {
		to.Key = ranks(to.Key[:0], v)
		return nil
	}
	o.exchange.write = []func(*run) error{writer(s, o, func(to *record.Record, v T) (err error) {
		to.Key = ranks(to.Key[:0], v)
		to.Value, err = c.append(to.Value[:0], v)
		return err
	})}
	if o.parts > 1 {
		o.exchange.sample = writer(s, o, rank)
		o.exchange.by = protocol.BySpread
		o.uses = 2
	}
	return setOf(o, valueRecords(c).each)
}

// TopK returns the n elements with the greatest keys, greatest first, in one partition. With
// [Descending], it returns those with the least keys, least first. Among equal keys, earlier
// elements take precedence.
func TopK[T, K any](s Set[T], n int, key func(T) K, opts ...Option) Set[T] {
	opt, f := optionsOf(opts), flowOf(s.op)
	opt.partitions, opt.descending = 1, !opt.descending
	o := shuffle(f, "TopK", opt, s.op)
	if n < 0 || n > maxTop {
		f.fail("%s: n is %d, but must be from 0 to %d; use SortBy for more", o, n, maxTop)
	}
	ranks := sortKey(f, "TopK", key, opt)
	c := codecFor[T](o)
	o.exchange.write = []func(*run) error{func(r *run) error {
		best := best[T]{n: n}
		err := s.each(r, func(v T) error {
			r.at = o
			best.add(ranks(nil, v), v)
			return nil
		})
		if err != nil {
			return err
		}
		return best.write(r, c)
	}}
	o.exchange.combine = func(r *run) error { return r.firstRecords(n, r.out.Write) }
	return setOf(o, func(r *run, emit func(T) error) error {
		return r.firstRecords(n, func(rec record.Record) error {
			v, err := c.decode(rec.Value)
			if err != nil {
				return err
			}
			return emit(v)
		})
	})
}

// maxTop bounds n in TopK, which holds up to 2n elements in memory.
const maxTop = 1 << 20

// best keeps the n elements with the smallest ranks.
type best[T any] struct {
	n    int
	kept []ranked[T]
	most []byte // once there are n elements, the rank from which new ones are dropped
}

type ranked[T any] struct {
	rank []byte
	v    T
}

func (b *best[T]) add(rank []byte, v T) {
	if b.most != nil && bytes.Compare(rank, b.most) >= 0 {
		return
	}
	b.kept = append(b.kept, ranked[T]{rank, v})
	if len(b.kept) >= 2*max(b.n, 16) {
		b.prune()
	}
}

func (b *best[T]) prune() {
	slices.SortStableFunc(b.kept, func(x, y ranked[T]) int { return bytes.Compare(x.rank, y.rank) })
	if len(b.kept) > b.n {
		clear(b.kept[b.n:])
		b.kept = b.kept[:b.n]
		b.most = []byte{}
	}
	if b.most != nil && b.n > 0 {
		b.most = b.kept[b.n-1].rank
	}
}

func (b *best[T]) write(r *run, c codec[T]) error {
	b.prune()
	for _, e := range b.kept {
		value, err := c.append(nil, e.v)
		if err != nil {
			return err
		}
		if err := r.out.Write(record.Record{Key: e.rank, Value: value}); err != nil {
			return err
		}
	}
	return nil
}

// firstRecords passes the first n records of the task's only stream to each.
func (r *run) firstRecords(n int, each func(record.Record) error) error {
	same := recordCodec[record.Record]{decode: func(rec record.Record) (record.Record, error) { return rec, nil }}
	return same.each(r, func(rec record.Record) error {
		if n--; n < 0 {
			return nil // keep reading, because a stream is verified only at its end
		}
		return each(rec)
	})
}

// Take returns the first n elements, in one partition.
func Take[T any](s Set[T], n int, opts ...Option) Set[T] {
	f := flowOf(s.op)
	first := func(name string, s Set[T]) Set[T] {
		out := derive(s, name, opts, func(r *run, o *op, emit func(T) error) error {
			left := n
			var failed error
			for v := range from(r, s, o, &failed) {
				if left--; left < 0 {
					return nil
				}
				if err := emit(v); err != nil {
					return err
				}
				if left == 0 { // avoid computing the next element
					return nil
				}
			}
			return failed
		})
		if n < 0 {
			f.fail("%s: n is %d, but must not be negative", out.op, n)
		}
		return keepingKeys(out)
	}
	if n == 0 {
		return first("Take", s)
	}
	return first("Take", gather(f, "Gather", options{}, first("Head", s), 1))
}

// ZipWithIndex pairs each element with its position in the whole set, counted from 0, as the key.
// It counts the partitions first, so it computes the elements twice unless they come from a shuffle
// or are cached.
func ZipWithIndex[T any](s Set[T], opts ...Option) Set[Pair[int64, T]] {
	lengths := derive(s, "Lengths", nil, counting(s))
	return with(s, Collect(lengths), "ZipWithIndex", opts, func(lengths []int64) step[Pair[int64, T]] {
		return func(r *run, _ *op, emit func(Pair[int64, T]) error) error {
			next, _ := reduce(slices.Values(lengths[:r.inv.Index]), plus)
			return s.each(r, func(v T) error {
				next++
				return emit(PairOf(next-1, v))
			})
		}
	})
}
