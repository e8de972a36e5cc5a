package main

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
)

const (
	Size    = 100 // bytes per record
	KeySize = 10  // leading bytes that form the key
)

// Generator generates records. Each record depends only on the seed and its number.
type Generator struct {
	Seed uint64
	Skew bool
}

// Record fills r with record number i in gensort's layout: a key of arbitrary bytes, the number in
// hexadecimal, and filler, separated by markers.
func (g Generator) Record(r *[Size]byte, i uint64) {
	state := g.Seed*0x9e3779b97f4a7c15 + i
	var key [16]byte
	binary.BigEndian.PutUint64(key[:], mix(state))
	binary.BigEndian.PutUint64(key[8:], mix(^state))
	if g.Skew {
		skew(&key, mix(state+0x5851f42d4c957f2d))
	}
	copy(r[:KeySize], key[:])
	r[10], r[11] = 0x00, 0x11
	const hex = "0123456789ABCDEF"
	for at := range 32 {
		r[12+at] = hex[i>>(4*(31-at))&15] // the first 16 digits are zeros
	}
	copy(r[44:48], "\x88\x99\xaa\xbb")
	filler := mix(state ^ 0xda942042e4dd58b5)
	for at := range 48 {
		r[48+at] = hex[filler>>(4*(at/4))&15] // each digit four times, as in gensort
	}
	copy(r[96:100], "\xcc\xdd\xee\xff")
}

// skew biases a key. One key in 20 becomes the same fixed key. Half of the others get one of 64
// prefixes, each half as frequent as the previous one.
func skew(key *[16]byte, random uint64) {
	switch {
	case random%20 == 0:
		copy(key[:], "heaviest key")
	case random>>8&1 == 0:
		table := min(bits.TrailingZeros64(random>>9), 63)
		var prefix [8]byte
		binary.LittleEndian.PutUint64(prefix[:], mix(uint64(table)))
		copy(key[:6], prefix[:])
	}
}

// mix is the finalizer of SplitMix64 (https://doi.org/10.1145/2714064.2660195). Its outputs for
// consecutive inputs are statistically random.
func mix(z uint64) uint64 {
	z += 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// checksum returns a record's CRC-32. The sum over all records detects lost or changed records
// regardless of their order.
func checksum(record []byte) uint64 { return uint64(crc32.ChecksumIEEE(record)) }
