// Package absorb implements hash tables that do most of a combiner's work before its input is sorted.
// A table passes on the records that it cannot take, so the combiner must still run.
//
// The package starts no goroutines. A table is not safe for concurrent use.
package absorb

import (
	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
)

// Sums returns a table of about memory bytes that adds up the numbers of each key, in lines of a key and
// a decimal number.
func Sums(memory int64) shuffle.Absorber {
	return &partialSums{keyTable: newKeyTable[fixedPoint](memory)}
}

// Distinct returns a table of about memory bytes that drops the records whose key it has seen.
func Distinct(f record.Format, memory int64) shuffle.Absorber {
	return &seenKeys{keyTable: newKeyTable[struct{}](memory), format: f}
}

// seenKeys drops the records that distinct would drop.
type seenKeys struct {
	keyTable[struct{}]
	format record.Format
}

// Absorb implements shuffle.Absorber.
func (s *seenKeys) Absorb(framed []byte) bool {
	key, order := s.format.Rank(framed)
	if len(order) > 0 || s.useless() { // with an order, a later record may sort first
		return false
	}
	_, known := s.find(key)
	return known
}

// Drain implements shuffle.Absorber.
func (*seenKeys) Drain(func([]byte) error) error { return nil }
