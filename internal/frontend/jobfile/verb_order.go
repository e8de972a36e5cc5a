package jobfile

import (
	"math"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow"
)

// sortVerb is a total sort, of lines by sort(1) options or of binary records by a range of bytes.
type sortVerb struct {
	by             []string
	columns        []string // instead of by
	partitions     int
	memory         int64
	offset, length int64 // the key of binary records
}

func readSort(r *reader, n *yaml.Node, name string) verb {
	v := &sortVerb{partitions: r.parts, memory: r.memory}
	separator := ""
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.by, v.columns = r.orderBy(n) },
		func(n *yaml.Node) { separator = r.separator(n) },
		func(n *yaml.Node) { v.partitions = r.partitions(n) },
		func(n *yaml.Node) { v.offset = r.number(n, "offset", 0, sortkey.MaxSize) },
		func(n *yaml.Node) { v.length = r.number(n, "length", 1, sortkey.MaxSize) })
	r.noSeparator(seen, v.columns)
	if separator != "" {
		v.by = slices.Concat(separatedBy(separator), v.by)
		r.sortable(seen["separator"], v.by)
	}
	switch {
	case seen["offset"] != nil && seen["length"] == nil:
		r.fail(seen["offset"], "offset requires length, the size of a binary record's key")
	case seen["length"] != nil && (seen["by"] != nil || separator != ""):
		r.fail(seen["length"], "length applies to binary records, but by: and separator: apply to lines")
	}
	return v
}

func (v *sortVerb) takes() []form {
	if v.length > 0 {
		return []form{fixed}
	}
	return []form{lines}
}

// twice ignores the default, which divides only a sort of files. Those need no preparation to be read twice.
func (v *sortVerb) twice() bool { return v.partitions > 1 || v.partitions == Auto }

func (v *sortVerb) stages(c *compiler, p *pipe, name string) ([]api.StageSpec, error) {
	s := flow.Sorting{Name: name, Source: p.spec, Bytes: p.bytes, Memory: v.memory}
	c.partitionSort(&s, v.partitions)
	stages, err := v.build(p, s)
	if c.relies >= onParts { // package flow preserves only the sorted lines
		for i := range stages {
			stages[i].Unordered = false
		}
	}
	return stages, err
}

func (v *sortVerb) build(p *pipe, s flow.Sorting) ([]api.StageSpec, error) {
	if v.length > 0 {
		return flow.SortFixed(s, sortkey.Fixed{Size: int(p.record), Offset: int(v.offset), Length: int(v.length)})
	}
	if v.columns != nil {
		keys, err := p.rowKeys(v.columns)
		return flow.SortRows(s, keys, false), err
	}
	return flow.SortLines(s, p.sortOptions(v.by))
}

// topVerb selects the first lines in a sort order.
type topVerb struct {
	onLines
	n       int64
	by      []string
	columns []string // instead of by
}

func readTop(r *reader, n *yaml.Node, name string) verb {
	v := &topVerb{}
	separator := ""
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.n = r.positive(n, "n") },
		func(n *yaml.Node) { v.by, v.columns = r.orderBy(n) },
		func(n *yaml.Node) { separator = r.separator(n) })
	if r.needs(n, seen, name, "n", "top: {n: 10, by: \"-k2,2nr\"}") {
		r.needs(n, seen, name, "by", "top: {n: 10, by: \"-k2,2nr\"}, because the default order is ascending")
	}
	r.noSeparator(seen, v.columns)
	v.by = slices.Concat(separatedBy(separator), v.by)
	r.sortable(seen["separator"], v.by)
	return v
}

func (v *topVerb) stages(_ *compiler, p *pipe, name string) ([]api.StageSpec, error) {
	if v.columns != nil {
		keys, err := p.rowKeys(v.columns)
		return flow.TopRows(name, p.spec, keys, v.n), err
	}
	return flow.Top(name, p.spec, p.sortOptions(v.by), v.n)
}

// readHead parses the verb that selects the first lines in input order.
func readHead(r *reader, n *yaml.Node, name string) verb {
	var count int64
	seen := r.verbFields(n, name, func(n *yaml.Node) { count = r.positive(n, "n") })
	r.needs(n, seen, name, "n", "head: 10")
	return shuffleVerb{build: func(name string, source api.StageSpec) []api.StageSpec {
		return flow.Head(name, source, count)
	}}
}

// readCount parses the verb that counts lines.
func readCount(r *reader, n *yaml.Node, name string) verb {
	r.verbFields(n, name, nil)
	return shuffleVerb{build: flow.Count}
}

// readTotal parses the verb that adds up lines of one number.
func readTotal(r *reader, n *yaml.Node, name string) verb {
	r.verbFields(n, name, nil)
	return shuffleVerb{build: flow.Total}
}

// readSum parses the verb that adds up the numbers of each key.
func readSum(r *reader, n *yaml.Node, name string) verb {
	partitions := r.parts
	r.verbFields(n, name, nil, func(n *yaml.Node) { partitions = r.partitions(n) })
	return partitionedVerb{partitions: partitions, build: flow.Sum}
}

// indexVerb numbers lines.
type indexVerb struct{ first int64 }

func readIndex(r *reader, n *yaml.Node, name string) verb {
	v := &indexVerb{}
	r.verbFields(n, name, func(n *yaml.Node) { v.first = r.number(n, "first", math.MinInt64/2, math.MaxInt64/2) })
	return v
}

func (*indexVerb) takes() []form { return []form{lines} }
func (*indexVerb) twice() bool   { return true }

func (v *indexVerb) stages(c *compiler, p *pipe, name string) ([]api.StageSpec, error) {
	if len(p.spec.Steps) > 0 { // programs may not be deterministic
		c.cut(p)
	}
	return flow.Number(name, p.spec, v.first), nil
}

// sketchVerb summarizes keys in little memory.
type sketchVerb struct {
	onLines
	args     sketchArgs
	keys     []string
	estimate bool
}

type sketchArgs struct {
	Kind      string  `json:"kind"`
	Precision int64   `json:"precision,omitempty"`
	Capacity  int64   `json:"capacity,omitempty"`
	Rate      float64 `json:"rate,omitempty"`
	Width     int64   `json:"width,omitempty"`
	Depth     int64   `json:"depth,omitempty"`
}

func readSketch(r *reader, n *yaml.Node, name string) verb {
	v := &sketchVerb{estimate: true}
	number := func(to *int64, what string) func(*yaml.Node) {
		return func(n *yaml.Node) { *to = r.positive(n, what) }
	}
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.args.Kind = choose(r, n, "kind", "hll", "bloom", "countmin") },
		number(&v.args.Precision, "precision"), number(&v.args.Capacity, "capacity"),
		func(n *yaml.Node) { v.args.Rate = r.fraction(n, "rate") },
		number(&v.args.Width, "width"), number(&v.args.Depth, "depth"),
		func(n *yaml.Node) { v.keys = texts(r.list(n, "keys")) },
		func(n *yaml.Node) { v.estimate = r.flag(n, "estimate") })
	if !r.needs(n, seen, name, "kind", "sketch: {kind: hll, precision: 14}") {
		return v
	}
	switch {
	case v.args.Kind == "countmin" && v.estimate && v.keys == nil:
		r.fail(n, "sketch: countmin estimates the frequency of keys: name them in keys:, or set estimate: false")
	case seen["keys"] != nil && (v.args.Kind == "hll" || !v.estimate):
		r.fail(seen["keys"], "keys applies only to bloom and countmin, and not with estimate: false")
	}
	r.checkOp(n, flow.Op("sketch", v.args))
	return v
}

func (v *sketchVerb) stages(_ *compiler, p *pipe, name string) ([]api.StageSpec, error) {
	if !v.estimate {
		p.form = pairs
	}
	return flow.Sketch(name, p.spec, v.args, v.estimate, v.keys), nil
}
