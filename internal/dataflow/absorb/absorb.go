// Package absorb implements hash tables that do most of a combiner's work before its input is sorted.
// A table passes on the records that it cannot take, so the combiner must still run.
//
// The package starts no goroutines. A table is not safe for concurrent use.
package absorb

import (
	"strconv"

	"github.com/meshnode/meshnode/internal/dataflow/decimal"
	"github.com/meshnode/meshnode/internal/dataflow/record"
	"github.com/meshnode/meshnode/internal/dataflow/shuffle"
)

// Sums returns a table of about memory bytes that adds up the numbers of each key, in lines of a key and
// a decimal number.
func Sums(memory int64) shuffle.Absorber { return &partialSums{newKeyTable[fixedPoint](memory)} }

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

// partialSums adds up the numbers of each key. It leaves to sum what is malformed or does not fit
// in 64 bits.
type partialSums struct{ keyTable[fixedPoint] }

// fixedPoint is the number n * 10^-scale.
type fixedPoint struct {
	n     int64
	scale int
}

// Absorb implements shuffle.Absorber.
func (p *partialSums) Absorb(framed []byte) bool {
	if p.useless() {
		return false
	}
	r := record.Line(framed[:len(framed)-1])
	n, scale, ok := decimal.ParseSmall(r.Value)
	if !ok {
		return false
	}
	switch sum, known := p.find(r.Key); {
	case known:
		return sum.add(fixedPoint{n, scale})
	case sum != nil:
		*sum = fixedPoint{n, scale}
		return true
	}
	return false
}

// Drain implements shuffle.Absorber.
func (p *partialSums) Drain(emit func([]byte) error) error {
	var line []byte
	for key, sum := range p.all() { // sums are exact, so their order does not matter
		line = append(append(line[:0], key...), '\t')
		line = decimal.PlacePoint(strconv.AppendInt(line, sum.n, 10), len(line), sum.scale)
		if err := emit(append(line, '\n')); err != nil {
			return err
		}
	}
	return nil
}

// add adds term to f. If the sum might overflow, it returns false and leaves f unchanged.
func (f *fixedPoint) add(term fixedPoint) bool {
	const limit = 1 << 59 // ten times this still fits, and so does the sum of two such numbers
	fine, coarse := *f, term
	if fine.scale < coarse.scale {
		fine, coarse = coarse, fine
	}
	small := func(n int64) bool { return -limit < n && n < limit }
	for ; coarse.scale < fine.scale && small(coarse.n); coarse.scale++ {
		coarse.n *= 10
	}
	if !small(fine.n) || !small(coarse.n) {
		return false
	}
	*f = fixedPoint{fine.n + coarse.n, fine.scale}
	return true
}
