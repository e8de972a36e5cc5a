package ops

import "errors"

// Sketch is a sketch for those who count in their own programs: the same, and of
// the same bytes, as that of the operations. It belongs to one goroutine at a time.
type Sketch struct{ s sketch }

// NewHLL is an empty HyperLogLog of 2^precision bytes; 0 is a precision of 14.
func NewHLL(precision int) (*Sketch, error) { return newSketch(newHLL(precision)) }

// NewBloom is an empty Bloom filter for so many keys, of which it takes others for
// its own with a probability of rate; 0 is a million, and 0.01.
func NewBloom(capacity int64, rate float64) (*Sketch, error) {
	return newSketch(newBloom(capacity, rate))
}

// NewCountMin is an empty count-min sketch of depth rows of width; 0 is 5, and 2048.
func NewCountMin(width, depth int) (*Sketch, error) { return newSketch(newCountMin(width, depth)) }

func newSketch(empty func() sketch, err error) (*Sketch, error) {
	if err != nil {
		return nil, err
	}
	return &Sketch{empty()}, nil
}

// ParseSketch reads what Append wrote.
func ParseSketch(data []byte) (*Sketch, error) {
	s, err := parseSketch(data)
	return &Sketch{s}, err
}

// Append appends the bytes of the sketch.
func (s *Sketch) Append(dst []byte) []byte { return s.s.append(dst) }

// Add adds a key.
func (s *Sketch) Add(key []byte) { s.s.add(hashOf(key)) }

// errMerge is returned for sketches that do not go together.
var errMerge = errors.New("sketches of different kinds or sizes cannot be merged: make all with the same arguments")

// Merge adds what was added to another sketch, of the same kind and size.
func (s *Sketch) Merge(other *Sketch) error {
	a, b := s.Append(nil), other.Append(nil)
	if len(a) != len(b) || string(a[:sketchHeader]) != string(b[:sketchHeader]) {
		return errMerge
	}
	s.s.merge(other.s)
	return nil
}

// Distinct is about how many distinct keys there are, of HyperLogLog and Bloom
// filters. It fails for others, and for a filter that is full.
func (s *Sketch) Distinct() (uint64, error) {
	sized, ok := s.s.(interface{ distinct() (uint64, error) })
	if !ok {
		return 0, errSketch
	}
	return sized.distinct()
}

// Has reports whether a Bloom filter may have the key.
func (s *Sketch) Has(key []byte) bool {
	b, ok := s.s.(*bloom)
	return ok && b.has(hashOf(key))
}

// Count is how often a count-min sketch has the key, or more.
func (s *Sketch) Count(key []byte) uint64 {
	c, ok := s.s.(*countMin)
	if !ok {
		return 0
	}
	return c.count(hashOf(key))
}
