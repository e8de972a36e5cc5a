package ops

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/spaolacci/murmur3"

	"github.com/meshnode/meshnode/internal/dataflow/record"
)

// Sketch summarizes a set of keys in little memory. Sketches of the same kind and size can be
// merged in any order. A Sketch is not safe for concurrent use.
//
// The encoding is defined here instead of by a library, for two reasons. Task results are compared
// between nodes, so it must never change. A reader must also know a sketch's size before allocating
// it.
type Sketch interface {
	Add(key []byte)
	Append(dst []byte) []byte // encodes the sketch
	shape() shape
	merge(other Sketch) // other must have the same shape
}

// shape is equal for sketches that can be merged.
type shape struct {
	kind         byte
	size, length int // the parameter in the header, and the number of counters or words
}

// MergeSketch adds the keys of another sketch of the same kind and size to s.
func MergeSketch(s, other Sketch) error {
	if s.shape() != other.shape() {
		return errors.New("the sketch has another kind or size than the previous ones: use the same arguments for all")
	}
	s.merge(other)
	return nil
}

// hashes holds two independent hashes of a key, from 128-bit MurmurHash3. Further hashes are
// derived from them (https://doi.org/10.1002/rsa.20208).
type hashes struct{ a, b uint64 }

func hashOf(key []byte) hashes {
	a, b := murmur3.Sum128(key)
	return hashes{a, b | 1} // an odd step avoids short cycles of derived hashes
}

// at returns the ith derived hash, modulo n.
func (h hashes) at(i int, n uint64) uint64 { return (h.a + uint64(i)*h.b) % n }

const (
	// maxSketch bounds the size of a sketch in bytes.
	maxSketch = 32 << 20
	// sketchVersion is the first byte of every encoded sketch.
	sketchVersion = 1
	sketchHeader  = 6 // the version, the kind, and a uint32 size parameter
)

// Kinds of sketches, as encoded in the header.
const (
	kindHLL = 1 + iota
	kindBloom
	kindCountMin
)

func (s shape) appendHeader(dst []byte) []byte {
	return binary.BigEndian.AppendUint32(append(dst, sketchVersion, s.kind), uint32(s.size))
}

var errSketch = errors.New("the input is not a sketch")

// ParseSketch decodes the output of a sketch's Append method.
func ParseSketch(data []byte) (Sketch, error) {
	if len(data) < sketchHeader || len(data) > maxSketch+sketchHeader {
		return nil, errSketch
	}
	if data[0] != sketchVersion {
		return nil, fmt.Errorf("the sketch has version %d, but this node reads version %d", data[0], sketchVersion)
	}
	size, body := binary.BigEndian.Uint32(data[2:]), data[sketchHeader:]
	switch data[1] {
	case kindHLL:
		return parseHLL(size, body)
	case kindBloom:
		return parseBloom(size, body)
	case kindCountMin:
		return parseCountMin(size, body)
	}
	return nil, errSketch
}

type sketchKeys struct {
	Kind   string        `json:"kind"`
	Format record.Format `json:"format"`

	Precision int     `json:"precision"` // for hll
	Capacity  int64   `json:"capacity"`  // for bloom
	Rate      float64 `json:"rate"`
	Width     int     `json:"width"` // for countmin
	Depth     int     `json:"depth"`

	empty func() Sketch
}

func (s *sketchKeys) check() (err error) {
	rejectUnless := func(given bool, fields, kind string) {
		if given && s.Kind != kind && err == nil {
			err = fmt.Errorf("%s applies only to the kind %s, but kind is %q", fields, kind, s.Kind)
		}
	}
	rejectUnless(s.Precision != 0, "precision", "hll")
	rejectUnless(s.Capacity != 0 || s.Rate != 0, "capacity or rate", "bloom")
	rejectUnless(s.Width != 0 || s.Depth != 0, "width or depth", "countmin")
	if err != nil {
		return err
	}
	switch s.Kind {
	case "hll":
		s.empty, err = NewHLL(s.Precision)
	case "bloom":
		s.empty, err = NewBloom(s.Capacity, s.Rate)
	case "countmin":
		s.empty, err = NewCountMin(s.Width, s.Depth)
	default:
		err = fmt.Errorf("kind is %q: it must be hll, bloom or countmin", s.Kind)
	}
	return err
}

func (s *sketchKeys) run(t Task, out *output, _ io.Writer) error {
	all := s.empty()
	err := t.eachRecord(s.Format, func(r record.Record) error {
		all.Add(r.Key)
		return nil
	})
	if err != nil {
		return err
	}
	return out.record(record.Pairs, record.Record{Key: []byte(s.Kind), Value: all.Append(nil)})
}

// mergeAll merges the sketches that each delivers. It returns nil if there are none.
func mergeAll(each func(record.Format, func(record.Record) error) error) (merged Sketch, kind string, err error) {
	err = each(record.Pairs, func(r record.Record) error {
		s, err := ParseSketch(r.Value)
		switch {
		case err != nil:
			return err
		case merged == nil:
			merged, kind = s, string(r.Key)
		default:
			return MergeSketch(merged, s)
		}
		return nil
	})
	return merged, kind, err
}

type sketchMerge struct{}

func (*sketchMerge) run(t Task, out *output, _ io.Writer) error {
	merged, kind, err := mergeAll(t.eachRecord)
	if merged == nil || err != nil {
		return err
	}
	return out.record(record.Pairs, record.Record{Key: []byte(kind), Value: merged.Append(nil)})
}

// SketchEstimate writes the estimates of a sketch.
type SketchEstimate struct {
	Keys []string `json:"keys"`
}

func (e *SketchEstimate) run(t Task, out *output, _ io.Writer) error {
	merged, kind, err := mergeAll(t.eachRecord)
	if merged == nil || err != nil {
		return err
	}
	if e.Keys == nil {
		sized, ok := merged.(interface{ Distinct() (uint64, error) })
		if !ok {
			return fmt.Errorf("a %s sketch estimates the frequency of keys: name them in keys", kind)
		}
		n, err := sized.Distinct()
		out.buf = fmt.Appendln(out.buf, n)
		return err
	}
	var of func(key []byte) string
	switch s := merged.(type) {
	case *Bloom:
		of = func(key []byte) string { return fmt.Sprint(s.Has(key)) }
	case *CountMin:
		of = func(key []byte) string { return fmt.Sprint(s.Count(key)) }
	default:
		return fmt.Errorf("a %s sketch only counts distinct keys: leave keys out", kind)
	}
	for _, key := range e.Keys {
		if err := out.record(record.Lines, record.Record{Key: []byte(key), Value: []byte(of([]byte(key)))}); err != nil {
			return err
		}
	}
	return nil
}

// SketchFilter drops the records whose keys a Bloom filter lacks.
type SketchFilter struct {
	Format record.Format `json:"format"`
	// KeepEmpty keeps records with an empty key, such as the headers of a join.
	KeepEmpty bool `json:"keep_empty,omitempty"`
}

func (f *SketchFilter) run(t Task, out *output, _ io.Writer) error {
	merged, kind, err := mergeAll(t.eachBeside)
	if err != nil {
		return err
	}
	set, ok := merged.(*Bloom)
	if !ok && merged != nil {
		return fmt.Errorf("the side data is a %s sketch, but only bloom can filter keys", kind)
	}
	return t.filter(f.Format, out, func(key []byte) (bool, error) {
		if f.KeepEmpty && len(key) == 0 {
			return true, nil
		}
		return set != nil && set.Has(key), nil
	})
}
