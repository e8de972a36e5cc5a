package jobfile

import (
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/core/task/table"
)

// usage describes what later steps do with a stream. It decides whether a source reads a table, and
// which columns it reads. A job that names no column compiles as if there were no tables.
type usage struct {
	named bool     // some step refers to columns by name
	names []string // the columns that are used
	all   bool     // all columns are used
	// The remaining fields describe the next step that looks at the lines.
	raw    bool // it expects the files as they are, like a program or the csv verb
	parsed bool // it is built in, and would refuse a binary file
}

// byName returns the usage of a step that reads only the given columns.
func byName(names ...string) usage { return usage{named: true, parsed: true, names: names} }

// and returns the usage of a stream with two readers.
func (u usage) and(v usage) usage {
	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(u.names, v.names))))
	return usage{
		names:  names,
		named:  u.named || v.named,
		all:    u.all || v.all,
		raw:    u.raw || v.raw,
		parsed: u.parsed || v.parsed,
	}
}

// with returns the usage before a step that reads the given columns and passes all on.
func (u usage) with(names ...string) usage {
	u.raw = false
	return u.and(byName(names...))
}

// prune marks the columns that are not used as unread.
func (u usage) prune(columns table.Schema) table.Schema {
	columns = slices.Clone(columns)
	for i, c := range columns {
		columns[i].Unread = !u.all && !slices.ContainsFunc(u.names, func(name string) bool { return csvfile.SameName(name, c.Name) })
	}
	return columns
}

// withoutModifiers returns every name that keys such as "amount desc" may refer to. Only the schema
// can tell whether a last word is part of the name.
func withoutModifiers(keys []string) (names []string) {
	for _, key := range keys {
		for range 3 { // COLUMN text desc
			names = append(names, key)
			key = key[:max(0, strings.LastIndexByte(key, ' '))]
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// usageBefore returns the usage of a step's input, given that of its output.
func usageBefore(s step, after usage) usage {
	whole := usage{named: after.named, all: true, parsed: true} // it keeps the names, but looks at whole lines
	ordered := func(keys []string) usage {
		if keys == nil {
			return whole
		}
		return after.with(withoutModifiers(keys)...)
	}
	switch v := s.verb.(type) {
	case *whereVerb:
		return after.with(v.columns()...)
	case *selectVerb:
		return byName(sourceNames(v.columns)...)
	case *groupByVerb:
		return byName(v.columns()...)
	case *sortVerb:
		return ordered(v.columns)
	case *topVerb:
		return ordered(v.columns)
	case *distinctVerb:
		return ordered(v.columns)
	}
	switch s.name {
	case "count":
		return usage{named: after.named, parsed: true} // so that it counts rows, not lines
	case "head", "sample":
		return after.and(usage{parsed: true})
	case "coalesce", "union":
		return after
	case "sum", "index", "repartition":
		return whole
	case "filter":
		return usage{named: after.named, all: true, raw: !after.named}
	}
	return usage{all: true, raw: true}
}

// traceUsage sets the usage of every step and input, from the result backward.
func traceUsage(decls []*decl, result usage) {
	of := map[string]usage{decls[len(decls)-1].name: result}
	for _, d := range slices.Backward(decls) {
		u := of[d.name]
		var join *joinVerb
		for i, s := range slices.Backward(d.steps) {
			d.steps[i].after = u
			if j, ok := s.verb.(*joinVerb); ok && j.on != nil {
				join = j
			} else {
				u = usageBefore(s, u)
			}
		}
		d.usage = u
		for i, ref := range d.from {
			side := u
			if join != nil {
				side = join.usage(i, d.from[len(d.from)-1].text, u)
			} else if len(d.from) > 1 {
				side.all = true // so that the fields of all stages line up
			}
			of[ref.text] = of[ref.text].and(side)
		}
		for _, ref := range d.beside {
			of[ref.text] = of[ref.text].and(usage{all: true, raw: true})
		}
	}
}

// columnsAfter returns the columns of a step's output, or nil if they have no names. The argument
// holds those of its input, or those that the verb has set.
func columnsAfter(s step, columns table.Schema) table.Schema {
	if _, runsProgram := s.verb.(*reduceVerb); runsProgram { // reduce, or aggregate with a program
		return nil
	}
	switch s.name {
	case "where", "select", "aggregate", "csv", "parquet", "json",
		"sort", "top", "distinct", "head", "coalesce", "union", "repartition", "filter", "sample":
		return columns
	case "count":
		return table.Schema{{Name: "count", Type: table.Number}}
	case "sum":
		if len(columns) == 2 {
			return table.Schema{columns[0], {Name: columns[1].Name, Type: table.Number}}
		}
	case "index":
		if columns != nil {
			return slices.Concat(table.Schema{{Name: "index", Type: table.Number}}, columns)
		}
	}
	return nil
}

// commonColumns returns the columns of the concatenation of tables, or nil if they differ.
func commonColumns(tables []table.Schema) table.Schema {
	if len(tables) == 1 {
		return tables[0]
	}
	common := tables[0].Read()
	mixed := make([]bool, len(common)) // no type suits all values, whatever later tables have
	for _, t := range tables[1:] {
		if t = t.Read(); len(t) == 0 || !slices.EqualFunc(common.Names(), t.Names(), csvfile.SameName) {
			return nil
		}
		for i, b := range t {
			a := &common[i]
			if a.Type != b.Type {
				hasText := a.Type == table.Text || b.Type == table.Text // which keeps its spelling
				a.Type = table.CommonType(*a, b)
				mixed[i] = mixed[i] || hasText || a.Type == table.Untyped
			}
			a.Float = a.Float && b.Float
			if mixed[i] {
				a.Type = table.Untyped
			}
		}
	}
	return common
}
