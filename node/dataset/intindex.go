package dataset

import "math/rand/v2"

const (
	// laneBits is the number of low bits of a key that do not affect its cache line. Consecutive
	// keys, such as the IDs in a sorted partition, then cost one cache miss for every sixteen.
	laneBits = 4
	// probeStep is odd, so that probing visits every slot, and leaves a run of consecutive keys.
	probeStep  = 1<<laneBits + 1
	firstSlots = 1 << 8
)

// intIndex numbers integer keys in order of arrival. It is a hash table with open addressing, which
// is several times as fast as a map for the sizes that a combiner reaches.
type intIndex[K signed] struct {
	seed  uint64
	slots []int32 // the number of a key plus one, or zero; at most half are in use
	keys  []K
}

func newIntIndex[K signed]() keyIndex[K] {
	x := &intIndex[K]{seed: rand.Uint64(), slots: make([]int32, firstSlots)}
	return keyIndex[K]{x.number, x.put, x.clear}
}

// slot returns the slot that holds key, or else the free one where it belongs.
func (x *intIndex[K]) slot(key K) *int32 {
	const golden = 0x9e3779b97f4a7c15
	h := (uint64(key)>>laneBits ^ x.seed) * golden
	h = (h ^ h>>32) * golden >> 32
	for i := h&^(1<<laneBits-1) | (h+uint64(key))&(1<<laneBits-1); ; i += probeStep {
		if s := &x.slots[i&uint64(len(x.slots)-1)]; *s == 0 || x.keys[*s-1] == key {
			return s
		}
	}
}

func (x *intIndex[K]) number(key K) (int, bool) {
	n := int(*x.slot(key))
	return n - 1, n > 0
}

// put adds a new key, whose number must be the next one.
func (x *intIndex[K]) put(key K, number int) (K, int) {
	if 2*len(x.keys) >= len(x.slots) {
		x.slots = make([]int32, 4*len(x.slots))
		for i, old := range x.keys {
			*x.slot(old) = int32(i + 1)
		}
	}
	*x.slot(key), x.keys = int32(number+1), append(x.keys, key)
	return key, 8
}

func (x *intIndex[K]) clear() {
	clear(x.slots)
	x.keys = x.keys[:0]
}
