package ops

import (
	"bytes"
	"strconv"

	"github.com/meshnode/meshnode/internal/exec/decimal"
	"github.com/meshnode/meshnode/internal/exec/record"
	"github.com/meshnode/meshnode/internal/exec/shuffle"
)

// NewAbsorber returns a hash table that does most of a combiner's work before its input is sorted,
// or nil if the operation has none. The combiner must still run, and its output is the same as
// without the table, whatever the table's size. The table takes about memory bytes.
func NewAbsorber(combiner string, args []byte, f record.Format, memory int64) shuffle.Absorber {
	s, _ := parse(combiner, args) // the combiner reports invalid arguments
	switch s := s.(type) {
	case *sum:
		if f == record.Lines {
			return &partialSums{keyTable: newKeyTable(memory)}
		}
	case *distinct:
		if f == record.Format(s.Format) {
			return &seenKeys{keyTable: newKeyTable(memory), format: f}
		}
	}
	return nil
}

// seenKeys drops the records that distinct would drop.
type seenKeys struct {
	keyTable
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
type partialSums struct {
	keyTable
	sums []fixedPoint // by the number of the key
}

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
	tab := bytes.IndexByte(framed, '\t')
	n, scale, ok := decimal.ParseSmall(framed[tab+1 : len(framed)-1])
	if !ok || tab < 0 {
		return false
	}
	switch i, known := p.find(framed[:tab]); {
	case known:
		return p.sums[i].add(fixedPoint{n, scale})
	case i >= 0:
		p.sums = append(p.sums, fixedPoint{n, scale})
		return true
	}
	return false
}

// Drain implements shuffle.Absorber.
func (p *partialSums) Drain(emit func([]byte) error) error {
	var line []byte
	for i := range p.sums {
		line = append(append(line[:0], p.key(i)...), '\t')
		line = decimal.PlacePoint(strconv.AppendInt(line, p.sums[i].n, 10), len(line), p.sums[i].scale)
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
