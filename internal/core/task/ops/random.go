package ops

import (
	"crypto/sha256"
	"encoding/binary"
)

// rng yields a reproducible random number for each record of a task. It is SplitMix64
// (https://doi.org/10.1145/2660193.2660195), which can compute its nth number directly.
type rng uint64

// rng returns the generator for an operation and seed in this task.
func (t Task) rng(operation string, seed uint64) rng {
	text := append([]byte(operation), 0)
	text = binary.LittleEndian.AppendUint64(text, seed)
	text = binary.LittleEndian.AppendUint64(text, uint64(t.Index))
	sum := sha256.Sum256(append(text, t.Seed[:]...))
	return rng(binary.LittleEndian.Uint64(sum[:]))
}

func (d rng) at(n int64) uint64 {
	x := uint64(d) + uint64(n)*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
