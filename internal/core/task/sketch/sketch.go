// Package sketch implements summaries of sets of keys that take little memory and can be merged:
// HyperLogLog, Bloom filters and count-min sketches. The built-in operations and Go datasets share them.
//
// The package does no I/O and starts no goroutines. A sketch is not safe for concurrent use.
package sketch

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/spaolacci/murmur3"
)

// Sketch summarizes a set of keys in little memory. Sketches of the same kind and size can be
// merged in any order. A Sketch is not safe for concurrent use.
//
// The encoding is defined here instead of by a library, for two reasons. Task results are compared
// between nodes, so it must never change. A reader must also know a sketch's size before allocating
// it.
type Sketch interface {
	Add(key []byte)
	Append(dst []byte) []byte // encodes the sketch
	shape() shape
	merge(other Sketch) // other must have the same shape
}

// shape is equal for sketches that can be merged.
type shape struct {
	kind         byte
	size, length int // the parameter in the header, and the number of counters or words
}

// Merge adds the keys of another sketch of the same kind and size to s.
func Merge(s, other Sketch) error {
	if s.shape() != other.shape() {
		return errors.New("the sketch has another kind or size than the previous ones: use the same arguments for all")
	}
	s.merge(other)
	return nil
}

// hashes holds two independent hashes of a key, from 128-bit MurmurHash3. Further hashes are
// derived from them (https://doi.org/10.1002/rsa.20208).
type hashes struct{ a, b uint64 }

func hashOf(key []byte) hashes {
	a, b := murmur3.Sum128(key)
	return hashes{a, b | 1} // an odd step avoids short cycles of derived hashes
}

// at returns the ith derived hash, modulo n.
func (h hashes) at(i int, n uint64) uint64 { return (h.a + uint64(i)*h.b) % n }

const (
	// maxSketch bounds the size of a sketch in bytes.
	maxSketch = 32 << 20
	// sketchVersion is the first byte of every encoded sketch.
	sketchVersion = 1
	sketchHeader  = 6 // the version, the kind, and a uint32 size parameter
)

// Kinds of sketches, as encoded in the header.
const (
	kindHLL = 1 + iota
	kindBloom
	kindCountMin
)

func (s shape) appendHeader(dst []byte) []byte {
	return binary.BigEndian.AppendUint32(append(dst, sketchVersion, s.kind), uint32(s.size))
}

var errSketch = errors.New("the input is not a sketch")

// Parse decodes the output of a sketch's Append method.
func Parse(data []byte) (Sketch, error) {
	if len(data) < sketchHeader || len(data) > maxSketch+sketchHeader {
		return nil, errSketch
	}
	if data[0] != sketchVersion {
		return nil, fmt.Errorf("the sketch has version %d, but this node reads version %d", data[0], sketchVersion)
	}
	size, body := binary.BigEndian.Uint32(data[2:]), data[sketchHeader:]
	switch data[1] {
	case kindHLL:
		return parseHLL(size, body)
	case kindBloom:
		return parseBloom(size, body)
	case kindCountMin:
		return parseCountMin(size, body)
	}
	return nil, errSketch
}
