package jobfile

import (
	"cmp"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/frontend/flow"
)

// allRows stands for the row itself in count, as in SQL.
const allRows = "*"

// groupByVerb aggregates columns by key.
type groupByVerb struct {
	onLines
	by         []alias
	functions  []function // in the order of the file
	partitions int
}

// function is one output column of a groupByVerb.
type function struct {
	table.Func
	alias
}

// readAggregate parses either functions of columns, or a program that reduces all lines to one value.
func readAggregate(r *reader, n *yaml.Node, name string) verb {
	tree, v := &reduceVerb{}, &groupByVerb{partitions: r.parts}
	tree.Partitions = 1
	of := func(f table.Func) func(*yaml.Node) {
		return func(n *yaml.Node) {
			columns := []alias{{column: allRows}}
			countsRows := f == table.Count && (isNull(n) || isTrue(n))
			if !countsRows {
				columns = r.aliases(n, string(f))
			}
			for _, a := range columns {
				v.functions = append(v.functions, function{f, a})
			}
		}
	}
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { tree.Program = r.program(n, name) },
		func(n *yaml.Node) { tree.Combine = r.combiner(n) },
		func(n *yaml.Node) { v.by = r.aliases(n, "by") },
		of(table.Count), of(table.Sum), of(table.Mean), of(table.Min), of(table.Max),
		func(n *yaml.Node) { v.partitions = r.partitions(n) })
	if v.by != nil || v.functions != nil {
		if at := cmp.Or(seen["program"], seen["combine"]); at != nil {
			r.fail(at, "aggregate takes either a program or columns: to run a program by key, use reduce")
		}
		return v
	}
	if at := seen["partitions"]; at != nil {
		r.fail(at, "partitions requires by:, because a single value has one partition")
	}
	if r.needs(n, seen, name, "program", "aggregate: max.go, or columns, as in aggregate: {by: city, mean: amount}") && tree.Combine == nil {
		tree.Combine = &tree.Program // the program must accept its own output
	}
	return tree
}

func isTrue(n *yaml.Node) bool {
	n = follow(n)
	return n.ShortTag() == "!!bool" && n.Value == "true"
}

// columns returns the columns that the verb may read.
func (v *groupByVerb) columns() []string {
	names := sourceNames(v.by)
	for _, f := range v.functions {
		names = append(names, withoutModifiers([]string{f.column})...)
	}
	return names
}

func (v *groupByVerb) stages(c *compiler, p *pipe, name string) ([]api.StageSpec, error) {
	by, columns, err := p.choose(v.by)
	if err != nil {
		return nil, err
	}
	g := table.Grouping{Width: p.columns.Width(), By: by}
	for _, key := range columns {
		g.Keys = append(g.Keys, key.KeyName())
	}
	var numbers []table.Numeric
	for _, f := range v.functions {
		a, column, err := f.bind(p.columns)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Func, err)
		}
		g.Aggregates, columns = append(g.Aggregates, a), append(columns, column)
		if n := (table.Numeric{Column: a.Column, Field: a.Field}); a.Adds() && !slices.Contains(numbers, n) {
			numbers = append(numbers, n)
		}
	}
	if err := csvfile.Unique(columns.Names()); err != nil {
		return nil, fmt.Errorf("%w: rename one, as in sum: {total: amount}", err)
	}
	p.checkInScan(table.Filter{Numbers: numbers})
	p.columns = columns
	return flow.Aggregate(name, p.spec, g, c.parts.hashed(c.current, v.partitions, c.relies)), nil
}

// bind returns the aggregate for rows of a schema, and the column of its result.
func (f function) bind(s table.Schema) (table.Aggregate, table.Column, error) {
	if f.Func == table.Count && f.column == allRows {
		return table.Aggregate{Func: table.Rows}, table.Column{Name: cmp.Or(f.name, "count"), Type: table.Number}, nil
	}
	name, asText := f.column, false
	compares := f.Func == table.Min || f.Func == table.Max
	if compares {
		name, asText = s.CutWord(name, "text")
	}
	in, field, err := s.Find(name)
	a := table.Aggregate{Func: f.Func, Column: in.Name, Field: field, Text: compares && (asText || in.Type == table.Text)}
	out := table.Column{Name: cmp.Or(f.name, string(f.Func)+"_"+in.Name), Type: table.Number, Float: f.Func == table.Mean}
	if a.Text {
		out.Type = table.Text
	} else if compares {
		out.Type, out.Float = in.Type, in.Float
		a.Untyped = in.Type == table.Untyped
		a.Dated = in.Type.Dated()
	}
	return a, out, err
}
