package storage

import (
	"bytes"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// digest stands for a CID where many are remembered: half of its hash, mixed
// with its codec. Nobody can make two blocks of one digest with less than 2^64
// hashes.
type digest [16]byte

func digestOf(c protocol.CID) (d digest) {
	if c.Defined() {
		copy(d[:], c[max(0, len(c)-len(d)):]) // a Go program can make a CID of any string
		d[0] ^= byte(c.Codec())
	}
	return d
}

// index is the blocks that were here when a collection began, and which of them
// were reached: 16 bytes and a bit for each.
type index struct {
	digests []digest // in order
	reached []uint64 // a bit each
}

// add takes one more block; done is called after the last.
func (x *index) add(c protocol.CID) { x.digests = append(x.digests, digestOf(c)) }

func (x *index) done() {
	slices.SortFunc(x.digests, compareDigests)
	x.digests = slices.Compact(x.digests)
	x.reached = make([]uint64, (len(x.digests)+63)/64)
}

func compareDigests(a, b digest) int { return bytes.Compare(a[:], b[:]) }

// find is where a block stands.
func (x *index) find(d digest) (at int, known bool) {
	return slices.BinarySearchFunc(x.digests, d, compareDigests)
}

func (x *index) knows(d digest) bool {
	_, known := x.find(d)
	return known
}

// reach notes that a block was reached. It says whether the index knows it, and
// whether it had not been reached before.
func (x *index) reach(d digest) (known, first bool) {
	at, known := x.find(d)
	if !known {
		return false, false
	}
	word, bit := &x.reached[at/64], uint64(1)<<(at%64)
	first = *word&bit == 0
	*word |= bit
	return true, first
}

// leave takes back that a block was reached.
func (x *index) leave(d digest) {
	if at, known := x.find(d); known {
		x.reached[at/64] &^= 1 << (at % 64)
	}
}

func (x *index) wasReached(d digest) bool {
	at, known := x.find(d)
	return known && x.reached[at/64]&(1<<(at%64)) != 0
}
