package jobfile

import (
	"errors"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/protocol"
)

// reduceVerb runs a program on the sorted lines of each partition.
type reduceVerb struct {
	onLines
	flow.Reducing
}

func readReduce(r *reader, n *yaml.Node, name string) verb {
	v := &reduceVerb{}
	v.Partitions = r.parts
	var key, order []string
	separator := ""
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.Program = r.program(n, name) },
		func(n *yaml.Node) { v.Combine = r.combiner(n) },
		func(n *yaml.Node) { v.Partitions = r.partitions(n) },
		func(n *yaml.Node) { key = r.order(n, "key") },
		func(n *yaml.Node) { order = r.order(n, "order") },
		func(n *yaml.Node) { separator = r.separator(n) })
	if !r.needs(n, seen, name, "program", "reduce: sum.go") || seen["key"] == nil && seen["order"] == nil {
		if at := seen["separator"]; at != nil {
			r.fail(at, "separator requires key or order")
		}
		return v
	}
	if at := seen["combine"]; at != nil {
		r.fail(at, "combine cannot be used with key: or order:")
	}
	v.Options = flow.KeyThen(order)
	v.Keys = 1
	switch {
	case key != nil:
		v.Options = slices.Concat(separatedBy(separator), key, order)
		k, err := sortkey.Parse(key)
		if err != nil {
			return v // the error has been reported
		}
		if v.Keys = k.Len(); v.Keys == 0 {
			r.fail(seen["key"], "key must select fields, as in key: -k1,1")
		}
	case separator != "":
		r.fail(seen["separator"], "separator requires key:; without that, the key is the text before the first TAB")
	}
	r.sortable(seen["order"], v.Options)
	return v
}

func (r *reader) combiner(n *yaml.Node) *api.ProgramSpec {
	p := r.program(n, "combine")
	return &p
}

// order parses sort(1) options, which must be valid on their own.
func (r *reader) order(n *yaml.Node, what string) []string {
	options := r.options(n, what)
	if _, err := sortkey.Parse(options); err != nil {
		r.fail(n, "%s: %v", what, err)
	}
	return options
}

// sortable checks that combined sort options are compatible.
func (r *reader) sortable(n *yaml.Node, options []string) {
	if _, err := sortkey.Parse(options); err != nil && n != nil {
		r.fail(n, "conflicting sort options: %v", err)
	}
}

// separator parses a one-byte field separator.
func (r *reader) separator(n *yaml.Node) string {
	text, ok := r.text(n, "separator")
	if ok && len(text) != 1 {
		r.fail(n, "separator must be one byte, as in separator: \",\" or \"\\t\", not %q", text)
		return ""
	}
	return text
}

func separatedBy(separator string) []string {
	if separator == "" {
		return nil
	}
	return []string{"-t", separator}
}

func (v *reduceVerb) stages(c *compiler, p *pipe, name string) ([]api.StageSpec, error) {
	reducing := v.Reducing
	reducing.Partitions = c.parts.asked(c.current, v.Partitions) // the program may need all keys
	reducing.Options = p.sortOptions(v.Options)
	stages := flow.Reduce(name, p.spec, reducing)
	last := &stages[len(stages)-1]
	for _, b := range c.current.beside {
		last.Beside = append(last.Beside, b.text)
	}
	return stages, nil
}

// readGroup parses the verb that writes one line for each key.
func readGroup(r *reader, n *yaml.Node, name string) verb {
	v := flow.Grouping{Partitions: r.parts}
	seen := r.verbFields(n, name,
		func(n *yaml.Node) {
			if text, ok := r.text(n, "separator"); ok {
				v.Separator = &text
			}
		},
		func(n *yaml.Node) { v.Order = r.order(n, "order") },
		func(n *yaml.Node) { v.Lossy = r.flag(n, "lossy") },
		func(n *yaml.Node) { v.Partitions = r.partitions(n) })
	r.sortable(seen["order"], flow.KeyThen(v.Order))
	if v.Separator != nil && v.Lossy {
		r.fail(seen["lossy"], "lossy applies only to JSON output, not with a separator")
	}
	return partitionedVerb{partitions: v.Partitions, build: func(name string, source api.StageSpec, partitions int) []api.StageSpec {
		v.Partitions = partitions
		return flow.Group(name, source, v)
	}}
}

// distinctVerb removes duplicate lines.
type distinctVerb struct {
	onLines
	by         []string
	columns    []string // instead of by
	partitions int
}

func readDistinct(r *reader, n *yaml.Node, name string) verb {
	v := &distinctVerb{partitions: r.parts}
	separator := ""
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.by, v.columns = r.orderBy(n) },
		func(n *yaml.Node) { separator = r.separator(n) },
		func(n *yaml.Node) { v.partitions = r.partitions(n) })
	if v.columns != nil {
		r.noSeparator(seen, v.columns)
	} else if v.by != nil {
		v.by = slices.Concat(separatedBy(separator), v.by)
		r.sortable(seen["by"], v.by)
	} else if at := seen["separator"]; at != nil {
		r.fail(at, "separator requires by:")
	}
	return v
}

func (v *distinctVerb) stages(c *compiler, p *pipe, name string) ([]api.StageSpec, error) {
	partitions := c.parts.hashed(c.current, v.partitions, c.relies)
	if v.columns != nil {
		keys, err := p.rowKeys(v.columns)
		return flow.DistinctRows(name, p.spec, keys, partitions), err
	}
	return flow.Distinct(name, p.spec, p.sortOptions(v.by), partitions), nil
}

// readRepartition parses the verb that redistributes lines.
func readRepartition(r *reader, n *yaml.Node, name string) verb {
	partitions, byKey := 0, false
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { partitions = r.partitions(n) },
		func(n *yaml.Node) { byKey = r.flag(n, "by_key") })
	r.needs(n, seen, name, "partitions", "repartition: 8")
	return partitionedVerb{partitions: partitions, build: func(name string, source api.StageSpec, partitions int) []api.StageSpec {
		return flow.Repartition(name, source, partitions, byKey)
	}}
}

// coalesceVerb merges adjacent partitions.
type coalesceVerb struct{ parts int }

func readCoalesce(r *reader, n *yaml.Node, name string) verb {
	v := &coalesceVerb{}
	seen := r.verbFields(n, name, func(n *yaml.Node) { v.parts = int(r.number(n, "parts", 1, protocol.MaxTasks)) })
	r.needs(n, seen, name, "parts", "coalesce: 4")
	return v
}

func (*coalesceVerb) takes() []form { return []form{lines} }

func (v *coalesceVerb) compile(c *compiler, p *pipe) error {
	if len(p.spec.Inputs) > 0 || !passesOn(&p.spec) {
		c.cut(p)
	}
	p.spec.Width, p.by = -v.parts, "coalesce"
	return nil
}

// unionVerb makes explicit that several stages in from are concatenated.
type unionVerb struct{}

func readUnion(r *reader, n *yaml.Node, name string) verb {
	r.verbFields(n, name, nil)
	return unionVerb{}
}

func (unionVerb) takes() []form { return []form{lines, pairs} }

func (unionVerb) compile(c *compiler, p *pipe) error {
	if len(c.current.from) < 2 {
		return errors.New("from: must name two or more stages")
	}
	return nil
}
