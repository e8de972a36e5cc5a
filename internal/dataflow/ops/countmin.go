package ops

import (
	"cmp"
	"fmt"
	"math"
)

// countMin is a count-min sketch (https://doi.org/10.1016/j.jalgor.2003.12.001). It never
// underestimates a key's frequency. With probability 1-exp(-depth), it overestimates by at most
// exp(1)/width of all records.
type countMin struct {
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

func newCountMin(width, depth int) (func() sketch, error) {
	width, depth = cmp.Or(width, defaultWidth), cmp.Or(depth, defaultDepth)
	if width < 1 || depth < 1 || depth > maxDepth || width > maxSketch/8/depth {
		return nil, fmt.Errorf("width is %d and depth is %d: "+
			"both must be positive, depth must be at most %d, and width*depth 8-byte counters must fit in %d MiB",
			width, depth, maxDepth, maxSketch>>20)
	}
	return func() sketch { return &countMin{depth, make([]uint64, width*depth)} }, nil
}

func parseCountMin(size uint32, body []byte) (sketch, error) {
	if size < 1 || size > maxDepth || len(body) == 0 || len(body)%(8*int(size)) != 0 {
		return nil, errSketch
	}
	return &countMin{int(size), readWords(body)}, nil
}

// at returns a key's counter in row i.
func (c *countMin) at(hash hashes, i int) *uint64 {
	width := uint64(len(c.counts) / c.depth)
	return &c.counts[uint64(i)*width+hash.at(i, width)]
}

func (c *countMin) add(hash hashes) {
	for i := range c.depth {
		n := c.at(hash, i)
		*n = saturatingAdd(*n, 1)
	}
}

func (c *countMin) count(hash hashes) uint64 {
	least := uint64(math.MaxUint64)
	for i := range c.depth {
		least = min(least, *c.at(hash, i))
	}
	return least
}

func (c *countMin) merge(other sketch) {
	for i, n := range other.(*countMin).counts {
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

func (c *countMin) append(dst []byte) []byte {
	return appendWords(appendHeader(dst, kindCountMin, uint32(c.depth)), c.counts)
}
