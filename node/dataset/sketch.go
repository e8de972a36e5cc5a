package dataset

import (
	"cmp"

	sketches "github.com/meshnode/meshnode/internal/core/task/sketch"
)

// sketch wraps a sketch so that it can be passed between tasks.
type sketch struct{ s sketches.Sketch }

func (sketch) codec() (any, error) {
	return codec[sketch]{
		func(dst []byte, v sketch) ([]byte, error) { return v.s.Append(dst), nil },
		func(src []byte) (sketch, error) {
			s, err := sketches.Parse(src)
			return sketch{s}, err
		},
	}, nil
}

// sketching builds sketches of elements of one type.
type sketching[K any] struct {
	keys  codec[K]
	empty func() sketches.Sketch
	buf   []byte
}

// sketchingOf takes the results of a constructor of package sketches. The pipeline fails if there is an error.
func sketchingOf[K any](f *Flow, name string, empty func() sketches.Sketch, invalid error) *sketching[K] {
	c, err := codecOf[K]()
	if err = cmp.Or(err, invalid); err != nil {
		f.fail("%s: %w", name, err)
	}
	return &sketching[K]{keys: c, empty: empty}
}

func (s *sketching[K]) zero() sketch { return sketch{s.empty()} }

func (s *sketching[K]) add(to sketch, k K) sketch {
	s.buf = s.key(s.buf[:0], k)
	to.s.Add(s.buf)
	return to
}

func (s *sketching[K]) key(dst []byte, k K) []byte {
	dst, err := s.keys.append(dst, k)
	if err != nil {
		panic(err) // only a type that marshals itself can fail
	}
	return dst
}

func mergeSketches(a, b sketch) sketch {
	if err := sketches.Merge(a.s, b.s); err != nil {
		panic(err) // all sketches have the same parameters
	}
	return a
}

func distinctIn(s sketch) int64 {
	n, _ := s.s.(*sketches.HLL).Distinct() // only a Bloom filter can be full
	return int64(n)                        // at most 2^62
}

// CountDistinct estimates the number of distinct elements with a 16 KiB HyperLogLog. The typical
// error is 0.8%.
func CountDistinct[K any](s Set[K], opts ...Option) Value[int64] {
	return Only(CountDistinctSet(s, opts...))
}

// CountDistinctSet is like [CountDistinct], but returns a set of one element.
func CountDistinctSet[K any](s Set[K], opts ...Option) Set[int64] {
	empty, err := sketches.NewHLL(0)
	k := sketchingOf[K](flowOf(s.op), "CountDistinct", empty, err)
	return Map(AggregateSet(s, k.zero, k.add, mergeSketches, opts...), distinctIn)
}

// CountDistinctByKey estimates the number of distinct values of each key with a 1 KiB HyperLogLog.
// The typical error is 3%.
func CountDistinctByKey[K, V any](s Set[Pair[K, V]], opts ...Option) Set[Pair[K, int64]] {
	const precision = 10
	empty, err := sketches.NewHLL(precision)
	k := sketchingOf[V](flowOf(s.op), "CountDistinctByKey", empty, err)
	return MapValues(AggregateByKey(s, k.zero, k.add, mergeSketches, opts...), distinctIn)
}

// Membership is a Bloom filter: a compact set of keys with a small rate of false positives.
type Membership[K any] struct {
	s    sketch
	keys *sketching[K]
}

// Has reports whether the set may contain the key. It never returns a false negative.
func (m Membership[K]) Has(k K) bool { return m.s.s.(*sketches.Bloom).Has(m.keys.key(nil, k)) }

// MightContain builds a Bloom filter of the elements. Its false-positive rate is rate if it holds
// capacity elements. Zero values mean one million and 0.01.
func MightContain[K any](s Set[K], capacity int64, rate float64, opts ...Option) Value[Membership[K]] {
	empty, err := sketches.NewBloom(capacity, rate)
	k := sketchingOf[K](flowOf(s.op), "MightContain", empty, err)
	return MapValue(Aggregate(s, k.zero, k.add, mergeSketches, opts...), func(s sketch) Membership[K] { return Membership[K]{s, k} })
}

// Frequencies is a count-min sketch, which gives upper bounds for the frequencies of keys.
type Frequencies[K any] struct {
	s    sketch
	keys *sketching[K]
}

// Of estimates how often the key occurs. The estimate is never too low.
func (f Frequencies[K]) Of(k K) uint64 { return f.s.s.(*sketches.CountMin).Count(f.keys.key(nil, k)) }

// Frequency builds a count-min sketch of the elements, with depth rows of width counters. Zero
// values mean a width of 2048 and a depth of 5. For 99% of keys, the estimate is then too high by
// at most 0.14% of all elements.
func Frequency[K any](s Set[K], width, depth int, opts ...Option) Value[Frequencies[K]] {
	empty, err := sketches.NewCountMin(width, depth)
	k := sketchingOf[K](flowOf(s.op), "Frequency", empty, err)
	return MapValue(Aggregate(s, k.zero, k.add, mergeSketches, opts...), func(s sketch) Frequencies[K] { return Frequencies[K]{s, k} })
}
