package sketch

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"slices"
)

// HLL counts distinct keys. It is HyperLogLog with 64-bit hashes and Ertl's estimator, which needs
// no correction table (https://arxiv.org/abs/1702.01284, algorithm 6). Its relative error is
// 1.04/sqrt(2^precision).
type HLL struct {
	precision int
	registers []byte // each holds the longest run of leading zeros in its hashes, plus one
}

// At the default precision, the sketch takes 16 KiB and has an error of 0.8%.
const (
	defaultPrecision = 14
	minPrecision     = 4
	maxPrecision     = 18
)

// NewHLL returns a constructor for sketches of 2^precision bytes. A precision of 0 means 14.
func NewHLL(precision int) (func() Sketch, error) {
	precision = cmp.Or(precision, defaultPrecision)
	if precision < minPrecision || precision > maxPrecision {
		return nil, fmt.Errorf("precision is %d: it must be from %d to %d", precision, minPrecision, maxPrecision)
	}
	return func() Sketch { return &HLL{precision, make([]byte, 1<<precision)} }, nil
}

func parseHLL(size uint32, body []byte) (Sketch, error) {
	if size < minPrecision || size > maxPrecision || len(body) != 1<<size {
		return nil, errSketch
	}
	h := &HLL{int(size), slices.Clone(body)}
	if int(slices.Max(h.registers)) > h.maxRank() {
		return nil, errSketch
	}
	return h, nil
}

// maxRank returns the largest value of a register.
func (h *HLL) maxRank() int { return 64 - h.precision + 1 }

// Add implements Sketch.
func (h *HLL) Add(key []byte) {
	hash := hashOf(key)
	register := hash.a >> (64 - h.precision)
	rest := hash.a<<h.precision | 1<<(h.precision-1) // the sentinel bit bounds the run of zeros
	h.registers[register] = max(h.registers[register], byte(bits.LeadingZeros64(rest)+1))
}

func (h *HLL) shape() shape { return shape{kindHLL, h.precision, len(h.registers)} }

func (h *HLL) merge(other Sketch) {
	for i, r := range other.(*HLL).registers {
		h.registers[i] = max(h.registers[i], r)
	}
}

// Append implements Sketch.
func (h *HLL) Append(dst []byte) []byte {
	return append(h.shape().appendHeader(dst), h.registers...)
}

// Distinct returns the estimate. Products are rounded explicitly, because fused multiply-add would
// change the result on some machines.
func (h *HLL) Distinct() (uint64, error) {
	counts := make([]float64, h.maxRank()+1)
	for _, r := range h.registers {
		counts[r]++
	}
	m := float64(len(h.registers))
	z := float64(m * tau(1-counts[h.maxRank()]/m))
	for k := h.maxRank() - 1; k >= 1; k-- {
		z = 0.5 * (z + counts[k])
	}
	z += float64(m * sigma(counts[0]/m))
	return uint64(math.Round(min(m*m/(2*math.Ln2*z), 1<<62))), nil // z is 0 if all registers are full
}

// sigma corrects for empty registers.
func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	y, z := 1.0, x
	for {
		x *= x
		before := z
		z += float64(x * y)
		y += y
		if z == before {
			return z
		}
	}
}

// tau corrects for full registers.
func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	y, z := 1.0, 1-x
	for {
		x = math.Sqrt(x)
		before := z
		y *= 0.5
		z -= float64(float64((1-x)*(1-x)) * y)
		if z == before {
			return z / 3
		}
	}
}
