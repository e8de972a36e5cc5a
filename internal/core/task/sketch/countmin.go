package sketch

import (
	"cmp"
	"fmt"
	"math"
)

// CountMin is a count-min sketch (https://doi.org/10.1016/j.jalgor.2003.12.001). It never
// underestimates a key's frequency. With probability 1-exp(-depth), it overestimates by at most
// exp(1)/width of all records.
type CountMin struct {
	depth  int
	counts []uint64 // depth rows
}

// The default sketch takes 80 KiB. For 99% of keys, it overestimates by at most 0.14% of all
// records.
const (
	defaultWidth = 2048
	defaultDepth = 5
	maxDepth     = 64
)

// NewCountMin returns a constructor for sketches with depth rows of width counters. Zero selects
// the default.
func NewCountMin(width, depth int) (func() Sketch, error) {
	width, depth = cmp.Or(width, defaultWidth), cmp.Or(depth, defaultDepth)
	validDepth := depth >= 1 && depth <= maxDepth
	if !validDepth || width < 1 || width > maxSketch/8/depth {
		return nil, fmt.Errorf("width is %d and depth is %d: "+
			"both must be positive, depth must be at most %d, and width*depth 8-byte counters must fit in %d MiB",
			width, depth, maxDepth, maxSketch>>20)
	}
	return func() Sketch { return &CountMin{depth, make([]uint64, width*depth)} }, nil
}

func parseCountMin(size uint32, body []byte) (Sketch, error) {
	if size < 1 || size > maxDepth {
		return nil, errSketch
	}
	if columnBytes := 8 * int(size); len(body) == 0 || len(body)%columnBytes != 0 {
		return nil, errSketch
	}
	return &CountMin{int(size), readWords(body)}, nil
}

// at returns a key's counter in row i.
func (c *CountMin) at(hash hashes, i int) *uint64 {
	width := uint64(len(c.counts) / c.depth)
	return &c.counts[uint64(i)*width+hash.at(i, width)]
}

// Add implements Sketch.
func (c *CountMin) Add(key []byte) {
	hash := hashOf(key)
	for i := range c.depth {
		n := c.at(hash, i)
		*n = saturatingAdd(*n, 1)
	}
}

// Count returns an upper bound for the key's frequency.
func (c *CountMin) Count(key []byte) uint64 {
	hash, least := hashOf(key), uint64(math.MaxUint64)
	for i := range c.depth {
		least = min(least, *c.at(hash, i))
	}
	return least
}

func (c *CountMin) shape() shape { return shape{kindCountMin, c.depth, len(c.counts)} }

func (c *CountMin) merge(other Sketch) {
	for i, n := range other.(*CountMin).counts {
		c.counts[i] = saturatingAdd(c.counts[i], n)
	}
}

// saturatingAdd returns a+b, or the largest uint64 on overflow.
func saturatingAdd(a, b uint64) uint64 {
	if a > math.MaxUint64-b {
		return math.MaxUint64
	}
	return a + b
}

// Append implements Sketch.
func (c *CountMin) Append(dst []byte) []byte {
	return appendWords(c.shape().appendHeader(dst), c.counts)
}
