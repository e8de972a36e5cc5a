package jobfile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/frontend/flow"
)

// inputSteps returns the steps that convert a stage's input files to lines. If the stage gives no
// format but is used as a table, the first file decides between Parquet and CSV.
func (c *compiler) inputSteps(d *decl, p *pipe) []step {
	in, u := d.in, d.usage
	steps := slices.Clone(in.steps)
	parquetNames := !slices.ContainsFunc(in.paths, func(path string) bool { return !strings.HasSuffix(path, ".parquet") })
	wantsColumns := u.named || u.parsed && parquetNames
	if !in.formatted && !u.raw && wantsColumns {
		isParquet, err := c.r.lister.IsParquet(in.paths)
		switch {
		case err != nil:
			c.r.fail(in.node, "in: %v", err)
			p.broken = true
		case isParquet:
			steps = []step{{name: "parquet", node: in.node, verb: &parquetVerb{}}}
		case u.named:
			steps, p.spec.SkipHidden = []step{{name: "csv", node: in.node, verb: &csvVerb{args: csvArgs{To: "tsv"}}}}, true
		}
	}
	for i := range steps {
		steps[i].after = u
	}
	return steps
}

// parquetVerb reads Parquet files. It is only an input format.
type parquetVerb struct{ columns []string }

func (r *reader) parquet(at, options *yaml.Node, given bool) step {
	v := &parquetVerb{}
	if given && !isNull(options) {
		r.mapping(options, "parquet", []field{{"columns", func(n *yaml.Node) { v.columns = texts(r.list(n, "columns")) }}}, nil)
	}
	return step{name: "parquet", node: at, verb: v}
}

func (*parquetVerb) takes() []form { return []form{lines} }

func (v *parquetVerb) compile(c *compiler, p *pipe) error {
	all, err := c.r.lister.Parquet(p.spec.Inputs, slices.Concat(v.columns, c.after.names)...)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return errors.New("the first file has no columns")
	}
	columns := all
	if v.columns != nil {
		columns = nil
		for _, name := range v.columns {
			i, err := all.Index(name)
			if err != nil {
				return err
			}
			columns = append(columns, all[i])
		}
	}
	p.columns = c.after.prune(columns)
	p.spec = flow.ReadParquet(p.spec, p.columns, c.after.all && v.columns == nil)
	return table.CheckFields(p.columns.Width())
}

// asTable returns a copy of the verb that reads the used columns as rows, and sets those of p.
func (v csvVerb) asTable(c *compiler, p *pipe, direct bool) (*csvVerb, error) {
	names := v.args.Columns
	numbered := names != nil && !slices.ContainsFunc(names, func(name string) bool { _, err := strconv.Atoi(name); return err != nil })
	if !v.headerGiven && !numbered {
		v.first, v.args.Header = true, true
	}
	listed, _ := v.args.Header.([]string)
	switch {
	case names != nil:
	case listed != nil:
		names = listed
	case !v.first:
		return nil, errors.New("later steps use column names: list them in header, or set header: true")
	case !direct:
		return nil, errors.New("later steps use column names, but the header is not known until the job runs: list the names in columns")
	default:
		dialect := csvfile.Dialect{Comma: v.args.Comma, Trim: v.args.Trim, Quote: v.args.Quote, Encoding: v.args.Encoding}
		layout, err := c.r.lister.CSV(p.spec.Inputs, csvfile.Format{Dialect: dialect, Skip: v.args.Skip})
		if err != nil {
			return nil, err
		}
		if err := c.r.lister.CheckTotals(p.spec.Inputs, layout, c.r.tested); err != nil {
			return nil, err
		}
		names, v.args.Complete = layout.First, c.after.all
	}
	if p.columns = c.after.prune(table.NewSchema(names...)); p.columns.Width() == 0 {
		p.columns[0].Unread = false // to the operation, no columns means all
	}
	v.args.Columns = p.columns.Read().Names()
	var err error
	v.args.Types, err = setTypes(p.columns, v.args.Types)
	return &v, err
}

// setTypes gives columns their types, and returns the types of those that are read.
func setTypes(columns table.Schema, types map[string]string) (map[string]string, error) {
	read := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(types)) {
		i, err := columns.Index(name)
		if err != nil {
			return nil, fmt.Errorf("types: %w", err)
		}
		cast, _ := table.ParseCast(name, types[name]) // readCSV has checked it
		columns[i].Type = cast.Type
		if !columns[i].Unread {
			read[columns[i].Name] = types[name]
		}
	}
	return read, nil
}

// jsonVerb converts JSON objects to lines.
type jsonVerb struct {
	Fields []string `json:"fields"`
	Absent string   `json:"absent"`
	Escape bool     `json:"escape"`
}

func readJSON(r *reader, n *yaml.Node, name string) verb {
	v := &jsonVerb{}
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.Fields = texts(r.list(n, "fields")) },
		func(n *yaml.Node) { v.Absent, _ = r.text(n, "absent") },
		func(n *yaml.Node) { v.Escape = r.flag(n, "escape") })
	if r.needs(n, seen, name, "fields", "json: [user.id, time]") && len(v.Fields) > 0 {
		r.checkOp(n, flow.Op("json", v))
	}
	return v
}

func (*jsonVerb) takes() []form { return []form{lines} }

func (v *jsonVerb) compile(c *compiler, p *pipe) error {
	args := *v
	p.columns, p.escaped = nil, v.Escape
	if c.after.named {
		args.Escape = true
		p.columns = table.NewSchema(v.Fields...)
	}
	return c.operation(p, flow.Op("json", args))
}
