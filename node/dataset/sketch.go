package dataset

import (
	"errors"

	"github.com/meshnode/meshnode/internal/exec/ops"
)

// sketch is a summary of many elements, as it travels.
type sketch struct{ s *ops.Sketch }

func (sketch) codec() (any, error) {
	return codec[sketch]{
		func(dst []byte, v sketch) ([]byte, error) { return v.s.Append(dst), nil },
		func(src []byte) (sketch, error) {
			s, err := ops.ParseSketch(src)
			return sketch{s}, err
		},
	}, nil
}

// sketching makes sketches of elements of one type.
type sketching[K any] struct {
	keys  codec[K]
	empty func() (*ops.Sketch, error)
	buf   []byte
}

func sketchingOf[K any](f *Flow, name string, empty func() (*ops.Sketch, error)) *sketching[K] {
	c, err := codecOf[K]()
	if err == nil {
		_, err = empty()
	}
	if err != nil {
		f.fail("%s: %w", name, err)
	}
	return &sketching[K]{keys: c, empty: empty}
}

func (s *sketching[K]) zero() sketch {
	made, err := s.empty()
	if err != nil {
		panic(err) // it was tried when the pipeline was built
	}
	return sketch{made}
}

func (s *sketching[K]) add(to sketch, k K) sketch {
	s.buf = s.key(s.buf[:0], k)
	to.s.Add(s.buf)
	return to
}

func (s *sketching[K]) key(dst []byte, k K) []byte {
	dst, err := s.keys.append(dst, k)
	if err != nil {
		panic(err) // of a type that marshals itself
	}
	return dst
}

func mergeSketches(a, b sketch) sketch {
	if err := a.s.Merge(b.s); err != nil {
		panic(err) // all were made alike
	}
	return a
}

// errSketched is for a sketch that says nothing any more.
var errSketched = errors.New("the sketch is full")

func distinctIn(s sketch) int64 {
	n, err := s.s.Distinct()
	if err != nil {
		panic(errors.Join(errSketched, err))
	}
	return int64(n) // at most 2^62
}

// hll is a HyperLogLog of so many bits: with 14 it takes 16 KiB and errs by 0.8 %.
func hll(precision int) func() (*ops.Sketch, error) {
	return func() (*ops.Sketch, error) { return ops.NewHLL(precision) }
}

// CountDistinct is about how many distinct elements there are, within 0.8 % as a
// rule, by a HyperLogLog of 16 KiB.
func CountDistinct[K any](s Set[K], opts ...Option) Value[int64] {
	return Only(CountDistinctSet(s, opts...))
}

// CountDistinctSet is CountDistinct as a set of one element.
func CountDistinctSet[K any](s Set[K], opts ...Option) Set[int64] {
	k := sketchingOf[K](flowOf(s.op), "CountDistinct", hll(0))
	return Map(AggregateSet(s, k.zero, k.add, mergeSketches, opts...), distinctIn)
}

// CountDistinctByKey gives a pair for each key: about how many distinct values it
// has, within 3 % as a rule, by a HyperLogLog of 1 KiB.
func CountDistinctByKey[K, V any](s Set[Pair[K, V]], opts ...Option) Set[Pair[K, int64]] {
	const precision = 10
	k := sketchingOf[V](flowOf(s.op), "CountDistinctByKey", hll(precision))
	return MapValues(AggregateByKey(s, k.zero, k.add, mergeSketches, opts...), distinctIn)
}

// Membership is a set of keys that takes little memory, and others for its own with a
// small probability.
type Membership[K any] struct {
	s    sketch
	keys *sketching[K]
}

// Has reports whether the key may be one of the set. If it is, it is true.
func (m Membership[K]) Has(k K) bool { return m.s.s.Has(m.keys.key(nil, k)) }

// MightContain is a Bloom filter of the elements, for capacity of them, which has
// others with a probability of rate; 0 is a million, and 0.01.
func MightContain[K any](s Set[K], capacity int64, rate float64, opts ...Option) Value[Membership[K]] {
	k := sketchingOf[K](flowOf(s.op), "MightContain", func() (*ops.Sketch, error) { return ops.NewBloom(capacity, rate) })
	return MapValue(Aggregate(s, k.zero, k.add, mergeSketches, opts...), func(s sketch) Membership[K] { return Membership[K]{s, k} })
}

// Frequencies say how often keys occur, or more.
type Frequencies[K any] struct {
	s    sketch
	keys *sketching[K]
}

// Of is how often the key occurs, or more.
func (f Frequencies[K]) Of(k K) uint64 { return f.s.s.Count(f.keys.key(nil, k)) }

// Frequency is a count-min sketch of the elements, of depth rows of width counters;
// 0 is 5, and 2048: of 99 in 100 keys the count is then at most 0.14 % of all
// elements too high.
func Frequency[K any](s Set[K], width, depth int, opts ...Option) Value[Frequencies[K]] {
	k := sketchingOf[K](flowOf(s.op), "Frequency", func() (*ops.Sketch, error) { return ops.NewCountMin(width, depth) })
	return MapValue(Aggregate(s, k.zero, k.add, mergeSketches, opts...), func(s sketch) Frequencies[K] { return Frequencies[K]{s, k} })
}
