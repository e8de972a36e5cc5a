package ops

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
)

const (
	// keyOverhead is the average memory of a key in a keyTable and its user, besides its bytes.
	keyOverhead = 96
	// maxMissRatio is how many lookups may miss a full table for each one that hits, before the
	// lookups cost more than the sorting that they save. The ratio counts after minMisses.
	maxMissRatio = 4
	minMisses    = 1 << 16
	// shortKey is the length of the longest key that fits in a slot.
	shortKey = 16
)

// keyTable numbers keys in order of arrival, until its memory is used up. It is an open-addressing
// hash table, in which looking up a short key touches one cache line. A Go map touches three.
type keyTable struct {
	slots        []keySlot // a power of two, at most half of them in use
	text         []byte    // all keys
	ends         []int     // the end of each key in text
	seed         maphash.Seed
	salt         [2]uint64
	room         int64
	hits, misses int // misses counts the keys that did not fit
}

// keySlot identifies a short key by its words and length. Those of a longer key are a hash.
type keySlot struct {
	words  [2]uint64
	length uint32
	number uint32 // plus one; zero in an empty slot
}

func newKeyTable(memory int64) keyTable {
	return keyTable{slots: make([]keySlot, 64), seed: maphash.MakeSeed(), salt: [2]uint64{rand.Uint64(), rand.Uint64()}, room: memory}
}

// useless reports whether the keys repeat too rarely for the table to help.
func (t *keyTable) useless() bool { return t.misses > minMisses && t.misses > maxMissRatio*t.hits }

// key returns the key with a number.
func (t *keyTable) key(number int) []byte {
	if number == 0 {
		return t.text[:t.ends[0]]
	}
	return t.text[t.ends[number-1]:t.ends[number]]
}

// find returns the number of a key, or -1 if the key is new and does not fit.
func (t *keyTable) find(key []byte) (number int, known bool) {
	var a, b uint64
	switch n := len(key); { // the two words may overlap
	case n > shortKey:
		a = maphash.Bytes(t.seed, key)
	case n >= 8:
		a, b = binary.LittleEndian.Uint64(key), binary.LittleEndian.Uint64(key[n-8:])
	case n >= 4:
		a, b = uint64(binary.LittleEndian.Uint32(key)), uint64(binary.LittleEndian.Uint32(key[n-4:]))
	case n > 0:
		a = uint64(key[0]) | uint64(key[n/2])<<8 | uint64(key[n-1])<<16
	}
	length := uint32(len(key))
	at := t.home(a, b, length)
	for ; t.slots[at].number != 0; at = (at + 1) & (len(t.slots) - 1) {
		s := &t.slots[at]
		if s.words[0] == a && s.words[1] == b && s.length == length && (length <= shortKey || bytes.Equal(key, t.key(int(s.number-1)))) {
			t.hits++
			return int(s.number - 1), true
		}
	}
	size := int64(len(key) + keyOverhead)
	if size > t.room {
		t.misses++
		return -1, false
	}
	t.text, t.room = append(t.text, key...), t.room-size
	t.ends = append(t.ends, len(t.text))
	t.slots[at] = keySlot{[2]uint64{a, b}, length, uint32(len(t.ends))}
	if 2*len(t.ends) > len(t.slots) {
		t.grow()
	}
	return len(t.ends) - 1, false
}

// home returns the first slot to probe. The salt is random, so no input can make keys collide.
func (t *keyTable) home(a, b uint64, length uint32) int {
	const golden = 0x9e3779b97f4a7c15
	hi, lo := bits.Mul64(a^t.salt[0], b^t.salt[1])
	return int(((hi ^ lo + uint64(length)) * golden) >> (64 - bits.TrailingZeros(uint(len(t.slots)))))
}

func (t *keyTable) grow() {
	old := t.slots
	t.slots = make([]keySlot, 2*len(old))
	for _, s := range old {
		if s.number == 0 {
			continue
		}
		at := t.home(s.words[0], s.words[1], s.length)
		for t.slots[at].number != 0 {
			at = (at + 1) & (len(t.slots) - 1)
		}
		t.slots[at] = s
	}
}
