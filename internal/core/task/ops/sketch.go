package ops

import (
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/sketch"
)

type sketchKeys struct {
	Kind   string        `json:"kind"`
	Format record.Format `json:"format"`

	Precision int     `json:"precision"` // for hll
	Capacity  int64   `json:"capacity"`  // for bloom
	Rate      float64 `json:"rate"`
	Width     int     `json:"width"` // for countmin
	Depth     int     `json:"depth"`

	empty func() sketch.Sketch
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
		s.empty, err = sketch.NewHLL(s.Precision)
	case "bloom":
		s.empty, err = sketch.NewBloom(s.Capacity, s.Rate)
	case "countmin":
		s.empty, err = sketch.NewCountMin(s.Width, s.Depth)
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
func mergeAll(each func(record.Format, func(record.Record) error) error) (merged sketch.Sketch, kind string, err error) {
	err = each(record.Pairs, func(r record.Record) error {
		s, err := sketch.Parse(r.Value)
		switch {
		case err != nil:
			return err
		case merged == nil:
			merged, kind = s, string(r.Key)
		default:
			return sketch.Merge(merged, s)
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
	case *sketch.Bloom:
		of = func(key []byte) string { return fmt.Sprint(s.Has(key)) }
	case *sketch.CountMin:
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
	set, ok := merged.(*sketch.Bloom)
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
