package absorb

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"math/rand/v2"
)

const (
	// keyOverhead is about the memory that a key takes in a keyTable, besides its bytes.
	keyOverhead = 80
	// maxMissRatio is how many lookups may miss a full table for each one that hits, before the
	// lookups cost more than the sorting that they save. The ratio counts after minMisses.
	maxMissRatio = 4
	minMisses    = 1 << 16
	// maxShort is the length of the longest key that fits in a shortKey.
	maxShort   = 15
	firstSlots = 16
)

// keyTable holds a value for each key, until its memory is used up.
//
// A short key is stored beside its value, so that a lookup reads one cache line where a map of
// strings reads four.
type keyTable[V any] struct {
	slots []slot[V] // linear probing; the length is a power of two, and at most 3/4 are used
	used  int
	seed  shortKey // random, so that no input collides on purpose
	long  map[string]*V

	touched uint64 // keeps the compiler from removing a prefetch

	room         int64
	hits, misses int // misses counts the keys that did not fit
}

type slot[V any] struct {
	key   shortKey // zero if the slot is free
	value V
}

// shortKey holds the bytes of a key, padded with zeros, and its length plus one in the last byte.
type shortKey struct{ low, high uint64 }

func newKeyTable[V any](memory int64) keyTable[V] {
	return keyTable[V]{
		slots: make([]slot[V], firstSlots), seed: shortKey{rand.Uint64(), rand.Uint64()},
		long: map[string]*V{}, room: memory,
	}
}

// useless reports whether the keys repeat too rarely for the table to help.
func (t *keyTable[V]) useless() bool { return t.misses > minMisses && t.misses > maxMissRatio*t.hits }

// find returns the value of a key, which is valid until the next call. A new key gets the zero value,
// or nil if it does not fit.
func (t *keyTable[V]) find(key []byte) (value *V, known bool) {
	if len(key) <= maxShort {
		return t.findShort(pack(key))
	}
	if value, known = t.long[string(key)]; known {
		t.hits++
	} else if t.reserve(len(key)) {
		value = new(V)
		t.long[string(key)] = value
	}
	return value, known
}

// findShort is find for a key that is packed.
func (t *keyTable[V]) findShort(key shortKey) (value *V, known bool) {
	s := t.slotOf(key)
	if s.key == key {
		t.hits++
		return &s.value, true
	}
	if !t.reserve(key.len()) {
		return nil, false
	}
	t.used++
	if t.used > len(t.slots)/4*3 {
		t.grow()
		s = t.slotOf(key)
	}
	s.key = key
	return &s.value, false
}

// reserve takes the memory for a new key of n bytes, and reports whether there was enough.
func (t *keyTable[V]) reserve(n int) bool {
	size := int64(n + keyOverhead)
	if size > t.room {
		t.misses++
		return false
	}
	t.room -= size
	return true
}

// prefetch brings the first slot for a key into the CPU cache. Go has no instruction for that, so it
// reads the slot.
func (t *keyTable[V]) prefetch(key shortKey) {
	t.touched += t.slots[key.hash(t.seed)&uint64(len(t.slots)-1)].key.high
}

// slotOf returns the slot that has a key, or else the free one where it belongs.
func (t *keyTable[V]) slotOf(key shortKey) *slot[V] {
	for i := key.hash(t.seed); ; i++ {
		s := &t.slots[i&uint64(len(t.slots)-1)]
		if s.key == key || s.key == (shortKey{}) {
			return s
		}
	}
}

func (t *keyTable[V]) grow() {
	old := t.slots
	t.slots = make([]slot[V], 2*len(old))
	for _, s := range old {
		if s.key != (shortKey{}) {
			*t.slotOf(s.key) = s
		}
	}
}

// all yields the keys and their values in no particular order. A key is valid until the next one.
func (t *keyTable[V]) all() iter.Seq2[[]byte, V] {
	return func(yield func([]byte, V) bool) {
		var buf []byte
		for _, s := range t.slots {
			if s.key == (shortKey{}) {
				continue
			}
			buf = s.key.unpack(buf)
			if !yield(buf, s.value) {
				return
			}
		}
		for key, value := range t.long {
			buf = append(buf[:0], key...)
			if !yield(buf, *value) {
				return
			}
		}
	}
}

// pack converts a key of at most maxShort bytes. It may read beyond the key's length.
func pack(key []byte) shortKey {
	n := uint(len(key))
	if cap(key) <= maxShort {
		var padded [maxShort + 1]byte
		copy(padded[:], key)
		key = padded[:]
	}
	low := binary.LittleEndian.Uint64(key[:8]) & (1<<(8*n) - 1)
	high := binary.LittleEndian.Uint64(key[8:16]) & (1<<(8*(max(n, 8)-8)) - 1)
	return shortKey{low, high | uint64(n+1)<<56}
}

func (k shortKey) len() int { return int(k.high>>56) - 1 }

// unpack returns the bytes of k, reusing buf.
func (k shortKey) unpack(buf []byte) []byte {
	buf = binary.LittleEndian.AppendUint64(buf[:0], k.low)
	buf = binary.LittleEndian.AppendUint64(buf, k.high)
	return buf[:k.len()]
}

// hash folds two multiplications, as wyhash does.
func (k shortKey) hash(seed shortKey) uint64 {
	high, low := bits.Mul64(k.low^seed.low, k.high^seed.high)
	high, low = bits.Mul64(high^seed.low, low^seed.high)
	return high ^ low
}
