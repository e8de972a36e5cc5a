package dataset

import (
	"github.com/meshnode/meshnode/internal/core/task/record"
)

// Pair is an element with a key, by which it can be grouped and joined.
type Pair[K, V any] struct {
	Key   K
	Value V
}

// PairOf returns the pair of k and v.
func PairOf[K, V any](k K, v V) Pair[K, V] { return Pair[K, V]{k, v} }

// Joined holds a left and a right value, such as those of one key in a join.
type Joined[V, W any] struct {
	Left  V
	Right W
}

// Maybe is an optional value.
type Maybe[T any] struct {
	Value T
	OK    bool
}

// Or returns the value if it is present, and otherwise the argument.
func (m Maybe[T]) Or(otherwise T) T {
	if m.OK {
		return m.Value
	}
	return otherwise
}

// Groups holds all values of one key in two sets.
type Groups[V, W any] struct {
	Left  []V
	Right []W
}

func (Pair[K, V]) codec() (any, error) {
	return both(func(p Pair[K, V]) (K, V) { return p.Key, p.Value }, PairOf[K, V])
}

func (Joined[V, W]) codec() (any, error) {
	return both(func(j Joined[V, W]) (V, W) { return j.Left, j.Right }, func(v V, w W) Joined[V, W] { return Joined[V, W]{v, w} })
}

func (Maybe[T]) codec() (any, error) {
	c, err := codecOf[T]()
	return codec[Maybe[T]]{
		func(dst []byte, m Maybe[T]) ([]byte, error) {
			if !m.OK {
				return append(dst, 0), nil
			}
			return c.append(append(dst, 1), m.Value)
		},
		func(src []byte) (m Maybe[T], err error) {
			if len(src) == 0 || src[0] > 1 {
				return m, errEncoding
			}
			if m.OK = src[0] == 1; m.OK {
				m.Value, err = c.decode(src[1:])
			}
			return m, err
		},
	}, err
}

// recordCodec converts between elements and records. Append reuses the record's memory.
type recordCodec[T any] struct {
	append func(r *record.Record, v T) error
	decode func(r record.Record) (T, error)
}

// recorded is implemented by Pair. If a pair's key has a valid key type, it becomes the record's
// key.
type recorded interface {
	records() any
}

// recordsOf returns the codec for elements between stages and in results.
func recordsOf[T any]() (recordCodec[T], error) {
	var zero T
	if pair, ok := any(zero).(recorded); ok {
		if c, ok := pair.records().(recordCodec[T]); ok {
			return c, nil
		}
	}
	c, err := codecOf[T]()
	return valueRecords(c), err
}

// valueRecords returns the codec for records without a key.
func valueRecords[T any](c codec[T]) recordCodec[T] {
	return recordCodec[T]{
		func(r *record.Record, v T) (err error) {
			r.Key = r.Key[:0]
			r.Value, err = c.append(r.Value[:0], v)
			return err
		},
		func(r record.Record) (T, error) { return c.decode(r.Value) },
	}
}

func (Pair[K, V]) records() any {
	k, err := keyCodecOf[K]()
	if err != nil {
		return nil
	}
	v, err := codecOf[V]()
	if err != nil {
		return nil
	}
	return pairRecords(k, v)
}

func pairRecords[K, V any](k keyCodec[K], v codec[V]) recordCodec[Pair[K, V]] {
	return recordCodec[Pair[K, V]]{
		func(r *record.Record, p Pair[K, V]) (err error) {
			r.Key = k.append(r.Key[:0], p.Key)
			r.Value, err = v.append(r.Value[:0], p.Value)
			return err
		},
		func(r record.Record) (p Pair[K, V], err error) {
			if p.Key, err = k.decode(r.Key); err == nil {
				p.Value, err = v.decode(r.Value)
			}
			return p, err
		},
	}
}
