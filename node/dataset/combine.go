package dataset

import (
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

const (
	// combineKeys and combineBytes bound the keys that a task combines before the shuffle. They
	// must be the same on every machine, because flushes determine the order of floating-point
	// additions.
	combineKeys  = 1 << 18
	combineBytes = 32 << 20
	// After combineTrial keys, a task stops combining unless it has seen at least combineGain/8
	// elements per key.
	combineTrial = 1 << 16
	combineGain  = 10
)

// combiner holds an aggregate for each key.
type combiner[K, A any] struct {
	index keyIndex[K]
	keys  []K // in arrival order
	all   []A
	bytes int
	seen  int  // number of elements
	tried bool // the trial has ended
	off   bool // the trial showed that combining does not pay
}

// writeCombined returns a shuffle writer that aggregates the values of each key first.
func writeCombined[K, V, A any](s Set[Pair[K, V]], o *op, k keyCodec[K], a codec[A], first func(V) A, add func(A, V) A) func(r *run) error {
	return func(r *run) error {
		var to record.Record
		write := func(key K, v A) (err error) {
			to.Key = k.append(to.Key[:0], key)
			if to.Value, err = a.append(to.Value[:0], v); err != nil {
				return err
			}
			return r.out.Write(to)
		}
		c := &combiner[K, A]{index: keyIndexOf(k)}
		flush := func() error {
			for i, key := range c.keys {
				if err := write(key, c.all[i]); err != nil {
					return err
				}
			}
			c.clear()
			return nil
		}
		err := s.each(r, func(p Pair[K, V]) error {
			r.at = o
			if c.off {
				return write(p.Key, first(p.Value))
			}
			c.seen++
			i, known := c.index.number(p.Key)
			if known {
				c.all[i] = add(c.all[i], p.Value)
				return nil
			}
			key, bytes := c.index.put(p.Key, len(c.keys))
			c.keys = append(c.keys, key)
			c.all = append(c.all, first(p.Value))
			c.bytes += bytes
			if c.full() {
				return flush()
			}
			return nil
		})
		if err != nil {
			return err
		}
		return flush()
	}
}

// full reports whether the aggregates must be flushed. It also evaluates the trial.
func (c *combiner[K, A]) full() bool {
	if !c.tried && len(c.keys) == combineTrial {
		c.tried = true
		c.off = c.seen*8 < combineGain*len(c.keys)
	}
	return c.off || len(c.keys) >= combineKeys || c.bytes >= combineBytes
}

func (c *combiner[K, A]) clear() {
	c.index.clear()
	clear(c.keys)
	clear(c.all)
	c.keys, c.all, c.bytes = c.keys[:0], c.all[:0], 0
}

// keyIndex assigns indexes to keys. Put returns a copy of the key that shares no memory with the
// original, and its size.
type keyIndex[K any] struct {
	number func(K) (int, bool)
	put    func(K, int) (K, int)
	clear  func()
}

// keyIndexOf returns an index that hashes the keys themselves if their equality matches that of
// their encodings. Otherwise it hashes the encodings.
func keyIndexOf[K any](k keyCodec[K]) keyIndex[K] {
	var zero K
	var made any
	switch any(zero).(type) {
	case string:
		made = stringIndex()
	case int:
		made = newIntIndex[int]()
	case int32:
		made = newIntIndex[int32]()
	case int64:
		made = newIntIndex[int64]()
	default:
		return encodedIndex(k)
	}
	return made.(keyIndex[K])
}

func stringIndex() keyIndex[string] {
	numbers := map[string]int{}
	return keyIndex[string]{
		func(key string) (int, bool) { i, known := numbers[key]; return i, known },
		func(key string, i int) (string, int) {
			key = strings.Clone(key)
			numbers[key] = i
			return key, len(key)
		},
		func() { clear(numbers) },
	}
}

func encodedIndex[K any](k keyCodec[K]) keyIndex[K] {
	numbers := map[string]int{}
	var buf []byte
	return keyIndex[K]{
		func(key K) (int, bool) {
			buf = k.append(buf[:0], key)
			i, known := numbers[string(buf)]
			return i, known
		},
		func(key K, i int) (K, int) {
			buf = k.append(buf[:0], key)
			numbers[string(buf)] = i
			if kept, err := k.decode(buf); err == nil { // decoding a fresh encoding does not fail
				key = kept
			}
			return key, len(buf)
		},
		func() { clear(numbers) },
	}
}

// seenKeys remembers recent keys, so that most duplicates are dropped before the shuffle.
type seenKeys struct {
	keys  map[string]struct{}
	bytes int
}

// again records key, and reports whether it was seen recently.
func (s *seenKeys) again(key []byte) bool {
	if _, again := s.keys[string(key)]; again {
		return true
	}
	if s.keys == nil || len(s.keys) >= combineKeys || s.bytes >= combineBytes {
		s.keys, s.bytes = map[string]struct{}{}, 0
	}
	s.keys[string(key)] = struct{}{}
	s.bytes += len(key)
	return false
}
