package ops

import "errors"

// Sketch gives Go programs access to the sketches of the operations, with the same encoding. It is
// not safe for concurrent use.
type Sketch struct{ s sketch }

// NewHLL returns an empty HyperLogLog of 2^precision bytes. A precision of 0 means 14.
func NewHLL(precision int) (*Sketch, error) { return newSketch(newHLL(precision)) }

// NewBloom returns an empty Bloom filter for capacity keys, with the given false-positive rate.
// Zero values mean one million and 0.01.
func NewBloom(capacity int64, rate float64) (*Sketch, error) {
	return newSketch(newBloom(capacity, rate))
}

// NewCountMin returns an empty count-min sketch with depth rows of width counters. Zero values mean
// a width of 2048 and a depth of 5.
func NewCountMin(width, depth int) (*Sketch, error) { return newSketch(newCountMin(width, depth)) }

func newSketch(empty func() sketch, err error) (*Sketch, error) {
	if err != nil {
		return nil, err
	}
	return &Sketch{empty()}, nil
}

// ParseSketch decodes the output of Append.
func ParseSketch(data []byte) (*Sketch, error) {
	s, err := parseSketch(data)
	return &Sketch{s}, err
}

// Append appends the encoded sketch to dst.
func (s *Sketch) Append(dst []byte) []byte { return s.s.append(dst) }

// Add adds a key.
func (s *Sketch) Add(key []byte) { s.s.add(hashOf(key)) }

// errMerge is returned for incompatible sketches.
var errMerge = errors.New("sketches of different kinds or sizes cannot be merged: use the same arguments for all")

// Merge adds the keys of another sketch of the same kind and size.
func (s *Sketch) Merge(other *Sketch) error {
	a, b := s.Append(nil), other.Append(nil)
	if len(a) != len(b) || string(a[:sketchHeader]) != string(b[:sketchHeader]) {
		return errMerge
	}
	s.s.merge(other.s)
	return nil
}

// Distinct estimates the number of distinct keys in a HyperLogLog or Bloom filter. It returns an
// error for other kinds and for a full filter.
func (s *Sketch) Distinct() (uint64, error) {
	sized, ok := s.s.(interface{ distinct() (uint64, error) })
	if !ok {
		return 0, errSketch
	}
	return sized.distinct()
}

// Has reports whether a Bloom filter may contain the key.
func (s *Sketch) Has(key []byte) bool {
	b, ok := s.s.(*bloom)
	return ok && b.has(hashOf(key))
}

// Count returns an upper bound for the key's frequency in a count-min sketch.
func (s *Sketch) Count(key []byte) uint64 {
	c, ok := s.s.(*countMin)
	if !ok {
		return 0
	}
	return c.count(hashOf(key))
}
