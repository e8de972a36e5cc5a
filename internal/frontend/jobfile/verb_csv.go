package jobfile

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/protocol"
)

// csvVerb converts CSV rows to lines.
type csvVerb struct {
	args csvArgs
	// first reports that the first row of each file holds the column names.
	first bool
	// headerGiven reports that the file sets header.
	headerGiven bool
	// multiline reports that quoted fields may contain line breaks.
	multiline bool
}

type csvArgs struct {
	Header   any               `json:"header,omitempty"`
	Columns  []string          `json:"columns,omitempty"`
	Comma    string            `json:"comma,omitempty"`
	To       string            `json:"to"`
	Escape   bool              `json:"escape,omitempty"`
	Lossy    bool              `json:"lossy,omitempty"`
	Skip     int64             `json:"skip,omitempty"`
	Trim     bool              `json:"trim,omitempty"`
	Ragged   bool              `json:"ragged,omitempty"`
	Quote    csvfile.Quoting   `json:"quote,omitempty"`
	Encoding string            `json:"encoding,omitempty"`
	Types    map[string]string `json:"types,omitempty"`
	Nulls    []string          `json:"nulls,omitempty"`
	// Assumed reports that the compiler has chosen Quote.
	Assumed bool `json:"assumed,omitempty"`
	// Complete is an argument of table-csv; see ops.Scan.
	Complete bool `json:"complete,omitempty"`
}

func readCSV(r *reader, n *yaml.Node, name string) verb {
	v := &csvVerb{args: csvArgs{To: "tsv"}}
	r.verbFields(n, name,
		func(n *yaml.Node) {
			v.headerGiven = true
			if follow(n).Kind == yaml.SequenceNode {
				v.args.Header = texts(r.list(n, "header"))
			} else if v.first = r.flag(n, "header"); v.first {
				v.args.Header = true
			}
		},
		func(n *yaml.Node) { v.args.Columns = texts(r.list(n, "columns")) },
		func(n *yaml.Node) { v.args.Comma, _ = r.text(n, "comma") },
		func(n *yaml.Node) { v.args.To = choose(r, n, "to", "tsv", "json") },
		func(n *yaml.Node) { v.args.Escape = r.flag(n, "escape") },
		func(n *yaml.Node) { v.args.Lossy = r.flag(n, "lossy") },
		func(n *yaml.Node) { v.args.Skip = r.number(n, "skip", 0, ops.MaxSkip) },
		func(n *yaml.Node) { v.args.Trim = r.flag(n, "trim") },
		func(n *yaml.Node) { v.args.Ragged = r.flag(n, "ragged") },
		func(n *yaml.Node) { v.multiline = r.flag(n, "multiline") },
		func(n *yaml.Node) {
			v.args.Quote = csvfile.Quoting(choose(r, n, "quote", "double", "backslash", "none", "escaped"))
		},
		func(n *yaml.Node) { v.args.Encoding, _ = r.text(n, "encoding") },
		func(n *yaml.Node) { v.args.Types = r.types(n) },
		func(n *yaml.Node) { v.args.Nulls = texts(r.list(n, "nulls")) })
	if v.args.To != "" {
		r.checkOp(n, flow.Op("csv", v.args))
	}
	return v
}

// types parses a mapping from columns to their types.
func (r *reader) types(n *yaml.Node) map[string]string {
	types := map[string]string{}
	for _, a := range r.aliases(n, "types") {
		types[a.name] = a.column
		if a.name == "" {
			r.fail(n, "types must map columns to types, as in types: {day: date DD/MM/YYYY}")
			return nil
		}
	}
	return types
}

func (*csvVerb) takes() []form { return []form{lines} }

func (v *csvVerb) compile(c *compiler, p *pipe) error {
	c.readFilesDirectly(p)
	s := &p.spec
	direct := len(s.Inputs) > 0 && len(s.Steps) == 0
	if direct {
		// To cut between rows, the submitter reads each file. That is cheap only for local files.
		s.CSV = v.multiline || !slices.ContainsFunc(s.Inputs, isRemote)
	}
	if p.escaped && v.args.Comma == "\t" && v.args.Quote == "" {
		v = new(*v)
		v.args.Quote, v.args.Assumed = csvfile.Escaped, true
	}
	p.escaped = v.args.To == "tsv" && (v.args.Escape || v.args.Quote == csvfile.Escaped)
	op := "csv"
	p.columns = nil
	if c.after.named && v.args.To == "tsv" {
		var err error
		if v, err = v.asTable(c, p, direct); err != nil {
			return err
		}
		op = "table-csv"
	}
	// Each task finds the header of its own files. It needs the first header of the whole input
	// only to order the output columns, or if it does not read files.
	if v.first && (!direct || v.args.Columns == nil) {
		if len(s.Steps) > 0 || s.Kind == protocol.ReduceStage || len(s.Beside) > 0 {
			c.cut(p)
		}
		header := flow.Header(c.label("header"), p.spec, v.args.Skip)
		c.emit(header)
		p.spec.Beside = []string{header.Name}
	}
	return c.operation(p, flow.Op(op, v.args))
}

// isRemote reports whether an input is stored in the mesh.
func isRemote(input string) bool {
	_, err := protocol.ParseCID(input)
	return err == nil || strings.HasPrefix(input, api.TreePrefix)
}

// readFilesDirectly makes p read input files in place of stages that only pass those files on.
// The output of a stage has no file boundaries, so it cannot be parsed file by file.
func (c *compiler) readFilesDirectly(p *pipe) {
	s := &p.spec
	if len(s.From) == 0 || !passesOn(s) {
		return
	}
	files, ok := c.passedFiles(s.From)
	if !ok || len(files.Inputs) > protocol.MaxInputs {
		return
	}
	c.release(s.From)
	files.Name = s.Name
	p.spec = files
}

// passesOn reports whether a stage leaves what it reads as it is.
func passesOn(s *api.StageSpec) bool {
	return len(s.Steps) == 0 && s.Kind != protocol.ReduceStage && s.Width == 0
}

// passedFiles returns one stage that reads the same files as the named stages, if those stages do
// nothing else.
func (c *compiler) passedFiles(names []string) (all api.StageSpec, ok bool) {
	for i, name := range names {
		one := c.compiled[name].spec
		if one.Name == "" || !passesOn(&one) {
			return all, false
		}
		if len(one.From) > 0 {
			if one, ok = c.passedFiles(one.From); !ok {
				return all, false
			}
		}
		if !one.Text || one.Sample > 0 && len(names) > 1 {
			return all, false
		}
		if i == 0 {
			all = one
		} else {
			all.Inputs = slices.Concat(all.Inputs, one.Inputs)
			all.TextOnly = all.TextOnly && one.TextOnly
		}
		if len(all.Inputs) > protocol.MaxInputs {
			return all, false
		}
	}
	return all, true
}

// release removes one reader from each named stage, and drops the stages that have none left.
func (c *compiler) release(names []string) {
	for _, name := range names {
		if c.readers[name]--; c.readers[name] == 0 {
			c.out = slices.DeleteFunc(c.out, func(s api.StageSpec) bool { return s.Name == name })
			c.release(c.compiled[name].spec.From)
		}
	}
}
