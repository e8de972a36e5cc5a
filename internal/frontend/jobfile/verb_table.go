package jobfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/frontend/flow"
)

var errNoNames = errors.New("its input has no column names: read files with format: csv or parquet, " +
	`name the fields of other lines with csv: {header: [a, b], comma: "\t"}, and concatenate only stages with the same columns in the same order`)

// alias is a column and another name for it. The latter is empty if the file gives none.
type alias struct{ name, column string }

// aliases parses a column, a mapping from names to columns, or a list of both.
func (r *reader) aliases(n *yaml.Node, what string) (out []alias) {
	items := []*yaml.Node{n}
	if v := follow(n); v.Kind == yaml.SequenceNode {
		items = v.Content
	}
	for _, item := range items {
		if m := follow(item); m.Kind == yaml.MappingNode {
			for i := 0; i+1 < len(m.Content) && len(out) <= table.MaxColumns; i += 2 {
				column, _ := r.text(m.Content[i+1], "a column of "+what)
				out = append(out, alias{follow(m.Content[i]).Value, column})
			}
		} else {
			column, _ := r.text(item, "a column of "+what)
			out = append(out, alias{column: column})
		}
	}
	if len(out) == 0 || len(out) > table.MaxColumns {
		r.fail(n, "%s must name 1 to %d columns", what, table.MaxColumns)
	}
	return out
}

func sourceNames(aliases []alias) (names []string) {
	for _, a := range aliases {
		names = append(names, a.column)
	}
	return names
}

// orderBy parses the option by, which holds either options of sort(1) or columns.
func (r *reader) orderBy(n *yaml.Node) (options, columns []string) {
	first := follow(n)
	if first.Kind == yaml.SequenceNode && len(first.Content) > 0 {
		first = follow(first.Content[0])
	}
	if text := strings.TrimLeft(first.Value, " \t\n'\""); text == "" || text[0] == '-' || isNull(first) {
		return r.order(n, "by"), nil
	}
	return nil, texts(r.list(n, "by"))
}

// noSeparator rejects the option separator if by names columns.
func (r *reader) noSeparator(seen map[string]*yaml.Node, columns []string) {
	if at := seen["separator"]; at != nil && columns != nil {
		r.fail(at, "separator applies to options of sort(1), not to columns: set it in format: {csv: {comma: ...}}")
	}
}

// rowKeys resolves sort keys such as "amount desc".
func (p *pipe) rowKeys(columns []string) (ops.RowKeys, error) {
	keys := ops.RowKeys{Width: p.columns.Width()}
	if p.columns == nil {
		return keys, fmt.Errorf("by names the column %q (options of sort(1) begin with -), but %w", columns[0], errNoNames)
	}
	for _, text := range columns {
		key, err := p.columns.SortKey(text)
		if err != nil && strings.Contains(text, ",") {
			err = fmt.Errorf("%w; to sort by several, write by: [%s]", err, text)
		}
		if err != nil {
			return keys, err
		}
		keys.By = append(keys.By, key)
	}
	return keys, nil
}

// endsInScan reports whether the last step of p reads files into rows.
func (p *pipe) endsInScan() bool {
	return len(p.spec.Steps) > 0 && flow.ReadsRows(p.spec.Steps[len(p.spec.Steps)-1])
}

// checkInScan adds f to the last step if that reads files, because only there can an error name
// the file and row. It reports whether it did.
func (p *pipe) checkInScan(f table.Filter) bool {
	if !p.endsInScan() {
		return false
	}
	p.spec.Steps = slices.Clone(p.spec.Steps)
	scan := &p.spec.Steps[len(p.spec.Steps)-1]
	var old table.Filter
	var args map[string]any
	if errors.Join(json.Unmarshal([]byte(scan.Args), &old), json.Unmarshal([]byte(scan.Args), &args)) != nil {
		return false
	}
	if len(f.Where) > 0 {
		args["where"] = append(old.Where, f.Where...)
	}
	if len(f.Numbers) > 0 {
		args["numbers"] = f.Numbers
	}
	*scan = flow.Op(scan.Func, args)
	return true
}

// whereVerb keeps the rows that meet all conditions.
type whereVerb struct{ conditions []table.Condition }

func readWhere(r *reader, n *yaml.Node, name string) verb {
	v := &whereVerb{}
	seen := r.verbFields(n, name, func(n *yaml.Node) {
		for _, i := range r.list(n, name) {
			condition, err := table.ParseCondition(i.text)
			if err != nil {
				r.fail(i.node, "where: %v", err)
			}
			v.conditions = append(v.conditions, condition)
			r.tested = append(r.tested, condition.Column)
		}
	})
	r.needs(n, seen, name, "conditions", "where: amount > 100")
	return v
}

func (*whereVerb) takes() []form { return []form{lines} }

func (v *whereVerb) columns() (names []string) {
	for _, c := range v.conditions {
		names = append(names, c.Column)
	}
	return names
}

func (v *whereVerb) compile(c *compiler, p *pipe) error {
	if p.columns == nil {
		return errNoNames
	}
	var f table.Filter
	for _, condition := range v.conditions {
		bound, err := condition.Bind(p.columns)
		if err != nil {
			return err
		}
		f.Where = append(f.Where, bound)
	}
	if p.checkInScan(f) {
		return nil
	}
	return c.operation(p, flow.Op("table-where", ops.Where{Width: p.columns.Width(), Filter: f}))
}

// selectVerb keeps, reorders and renames columns.
type selectVerb struct{ columns []alias }

func readSelect(r *reader, n *yaml.Node, name string) verb {
	return &selectVerb{r.aliases(n, name)}
}

func (*selectVerb) takes() []form { return []form{lines} }

func (v *selectVerb) compile(c *compiler, p *pipe) error {
	fields, columns, err := p.choose(v.columns)
	if err == nil {
		err = csvfile.Unique(columns.Names())
	}
	if err != nil {
		return err
	}
	args := ops.Select{Width: p.columns.Width(), Fields: fields}
	p.columns = columns
	if len(fields) == args.Width && slices.IsSorted(fields) && len(slices.Compact(slices.Clone(fields))) == args.Width {
		return nil // the source reads exactly these columns
	}
	return c.operation(p, flow.Op("table-select", args))
}

// choose returns the fields of columns, and the columns under their new names.
func (p *pipe) choose(aliases []alias) (fields []int, columns table.Schema, err error) {
	if p.columns == nil {
		return nil, nil, errNoNames
	}
	for _, a := range aliases {
		column, field, err := p.columns.Find(a.column)
		if err != nil {
			return nil, nil, err
		}
		column.Name = cmp.Or(a.name, column.Name)
		fields, columns = append(fields, field), append(columns, column)
	}
	return fields, columns, nil
}

// writeCSV converts the job's result to CSV with a header. At is the field that asks for it.
func (c *compiler) writeCSV(at *yaml.Node, last string) {
	result := c.compiled[last]
	if result.broken || len(c.out) == 0 {
		return
	}
	if result.columns == nil {
		c.r.fail(at, "output: csv needs a header, but %v", strings.Replace(errNoNames.Error(), "its input", "the stage "+last, 1))
		return
	}
	c.out = flow.Then(c.out, flow.Op("table-write", ops.WriteCSV{Names: result.columns.Names()}))
}
