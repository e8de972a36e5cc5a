package sketch

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
)

// Bloom is a Bloom filter: a set with false positives but no false negatives
// (https://doi.org/10.1145/362686.362692).
type Bloom struct {
	probes int
	words  []uint64
}

const (
	defaultCapacity = 1_000_000
	defaultRate     = 0.01
	maxProbes       = 64
)

// NewBloom returns a constructor for filters whose false-positive rate is rate when they hold
// capacity keys. Zero values mean one million and 0.01.
func NewBloom(capacity int64, rate float64) (func() Sketch, error) {
	capacity, rate = cmp.Or(capacity, defaultCapacity), cmp.Or(rate, defaultRate)
	if capacity < 1 || rate < 1e-9 || rate > 0.5 {
		return nil, fmt.Errorf("capacity is %d and rate is %g: capacity must be at least 1, and rate must be from 1e-9 to 0.5", capacity, rate)
	}
	each := -math.Log2(rate) / math.Ln2 // bits per key
	if each*float64(capacity) > 8*maxSketch {
		return nil, fmt.Errorf("a Bloom filter of %d keys with a rate of %g takes more than %d MiB: "+
			"lower the capacity, or allow a higher rate", capacity, rate, maxSketch>>20)
	}
	words := int(math.Ceil(each * float64(capacity) / 64))
	probes := max(1, int(math.Round(each*math.Ln2)))
	return func() Sketch { return &Bloom{probes, make([]uint64, words)} }, nil
}

func parseBloom(size uint32, body []byte) (Sketch, error) {
	validProbes := size >= 1 && size <= maxProbes
	wholeWords := len(body) > 0 && len(body)%8 == 0
	if !validProbes || !wholeWords {
		return nil, errSketch
	}
	return &Bloom{int(size), readWords(body)}, nil
}

func readWords(body []byte) []uint64 {
	words := make([]uint64, len(body)/8)
	for i := range words {
		words[i] = binary.BigEndian.Uint64(body[8*i:])
	}
	return words
}

func appendWords(dst []byte, words []uint64) []byte {
	for _, w := range words {
		dst = binary.BigEndian.AppendUint64(dst, w)
	}
	return dst
}

func (b *Bloom) size() uint64 { return 64 * uint64(len(b.words)) }

// Add implements Sketch.
func (b *Bloom) Add(key []byte) {
	hash := hashOf(key)
	for i := range b.probes {
		at := hash.at(i, b.size())
		b.words[at/64] |= 1 << (at % 64)
	}
}

// Has reports whether the filter may contain the key.
func (b *Bloom) Has(key []byte) bool {
	hash := hashOf(key)
	for i := range b.probes {
		if at := hash.at(i, b.size()); b.words[at/64]&(1<<(at%64)) == 0 {
			return false
		}
	}
	return true
}

func (b *Bloom) shape() shape { return shape{kindBloom, b.probes, len(b.words)} }

func (b *Bloom) merge(other Sketch) {
	for i, w := range other.(*Bloom).words {
		b.words[i] |= w
	}
}

// Append implements Sketch.
func (b *Bloom) Append(dst []byte) []byte {
	return appendWords(b.shape().appendHeader(dst), b.words)
}

// Distinct estimates the number of added keys from the number of set bits
// (https://doi.org/10.1021/ci600526a).
func (b *Bloom) Distinct() (uint64, error) {
	set := 0
	for _, w := range b.words {
		set += bits.OnesCount64(w)
	}
	m := float64(b.size())
	if float64(set) == m {
		return 0, errors.New("the Bloom filter is full: raise its capacity")
	}
	return uint64(math.Round(-m / float64(b.probes) * math.Log1p(-float64(set)/m))), nil
}
