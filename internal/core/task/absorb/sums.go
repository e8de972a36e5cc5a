package absorb

import (
	"strconv"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
	"github.com/meshnode/meshnode/internal/core/task/record"
)

// termBatch is the number of terms whose slots are prefetched together. Reading them one by one would
// stall on each.
const termBatch = 64

// partialSums adds up the numbers of each key. It leaves to sum what is malformed or does not fit
// in 64 bits.
type partialSums struct {
	keyTable[fixedPoint]
	pending []term // absorbed, but not yet added
	// refused holds the pending terms that could not be added, for Drain. No term becomes pending
	// afterward, so there are at most termBatch.
	refused []term
}

type term struct {
	key   shortKey
	value fixedPoint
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
	r := record.Line(framed[:len(framed)-1])
	n, scale, ok := decimal.ParseSmall(r.Value)
	if !ok {
		return false
	}
	if len(r.Key) > maxShort || len(p.refused) > 0 {
		sum, known := p.find(r.Key)
		return addTo(sum, known, fixedPoint{n, scale})
	}
	p.pending = append(p.pending, term{pack(r.Key), fixedPoint{n, scale}})
	if len(p.pending) == termBatch {
		p.addPending()
	}
	return true
}

func (p *partialSums) addPending() {
	for _, t := range p.pending {
		p.prefetch(t.key)
	}
	for _, t := range p.pending {
		if sum, known := p.findShort(t.key); !addTo(sum, known, t.value) {
			p.refused = append(p.refused, t)
		}
	}
	p.pending = p.pending[:0]
}

// addTo adds a value to the result of a lookup, and reports whether it could.
func addTo(sum *fixedPoint, known bool, value fixedPoint) bool {
	if known {
		return sum.add(value)
	}
	if sum == nil {
		return false
	}
	*sum = value
	return true
}

// Drain implements shuffle.Absorber. Sums are exact, so their order does not matter.
func (p *partialSums) Drain(emit func([]byte) error) error {
	p.addPending()
	var line []byte
	for key, sum := range p.all() {
		line = sum.endLine(append(line[:0], key...))
		if err := emit(line); err != nil {
			return err
		}
	}
	for _, t := range p.refused {
		line = t.value.endLine(t.key.unpack(line))
		if err := emit(line); err != nil {
			return err
		}
	}
	return nil
}

// endLine appends a tab, the number and a newline to a key.
func (f fixedPoint) endLine(key []byte) []byte {
	line := append(key, '\t')
	line = decimal.PlacePoint(strconv.AppendInt(line, f.n, 10), len(line), f.scale)
	return append(line, '\n')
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
