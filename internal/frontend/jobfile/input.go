package jobfile

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/protocol"
)

// form is the kind of records in a stream.
type form int

const (
	lines form = iota
	pairs      // length-prefixed; see package record
	fixed      // binary, all of one size
	whole      // whole files
)

// formatNames lists the values of format.
var formatNames = []string{"lines", "whole", "csv", "parquet", "jsonl", "fixed"}

// input describes the files that a stage reads.
type input struct {
	node *yaml.Node
	// overridden reports that the paths come from Options.Inputs.
	overridden bool
	paths      []string
	form       form
	record     int64  // the record size, if form is fixed
	steps      []step // convert the input to lines
	split      int64
	sample     int64
	bytes      int64 // the estimated total size
	// anyBytes is set by an explicit format: lines, which allows binary files.
	anyBytes bool
	// formatted reports that the file gives a format.
	formatted bool
}

// input parses the field in. If instead is not empty, it replaces the paths. The result is nil if
// there is neither.
func (r *reader) input(n *yaml.Node, instead []string) *input {
	if n == nil && len(instead) == 0 {
		return nil
	}
	in := &input{node: n}
	paths := func(n *yaml.Node) {
		if len(instead) == 0 { // replaced paths need not exist
			r.paths(in, n)
		}
	}
	switch {
	case n == nil:
		in.node = &yaml.Node{Line: 1, Column: 1}
	case follow(n).Kind == yaml.MappingNode:
		seen := r.mapping(n, "in", []field{
			{"paths", paths},
			{"format", func(n *yaml.Node) { r.format(in, n) }},
			{"split", func(n *yaml.Node) { in.split = r.size(n, "split") }},
			{"sample", func(n *yaml.Node) { in.sample = r.size(n, "sample") }},
		}, inAdvice)
		if seen["paths"] == nil {
			r.fail(n, "in requires paths: the files, directories, patterns or CIDs to read")
		}
	default:
		paths(n)
	}
	if len(instead) > 0 {
		in.paths, in.bytes, in.overridden = instead, 0, true
		for _, path := range instead {
			r.addSize(in, path)
		}
	}
	if in.form == whole && in.split == 0 {
		in.split = 1 // one file per task, so that programs see the file boundaries
	}
	return in
}

func inAdvice(name string) string {
	if slices.Contains(formatNames, name) {
		return "use format: " + name
	}
	return ""
}

// paths parses local paths, patterns, CIDs and paths in the shared tree. The node expands the
// latter.
func (r *reader) paths(in *input, n *yaml.Node) {
	for _, i := range r.list(n, "in") {
		if strings.HasPrefix(i.text, api.TreePrefix) {
			in.paths = append(in.paths, i.text)
			continue
		}
		if _, err := protocol.ParseCID(i.text); err == nil {
			if _, err := r.disk.Size(r.path(i.text)); err != nil {
				in.paths = append(in.paths, i.text)
				continue
			}
		}
		for _, path := range r.expand(i, "in") {
			in.paths = append(in.paths, path)
			r.addSize(in, path)
		}
	}
	if len(in.paths) > protocol.MaxInputs {
		r.fail(n, "in names %d paths, but the limit is %d: name their directory instead", len(in.paths), protocol.MaxInputs)
	}
}

func (r *reader) addSize(in *input, path string) {
	sizeOf := r.disk.Size
	if r.takesURL(path) {
		sizeOf = r.sizeOfURL
	}
	if size, err := sizeOf(path); err == nil {
		in.bytes += size
	}
}

// format parses an input format: a name, or a mapping from a name to its options.
func (r *reader) format(in *input, n *yaml.Node) {
	in.formatted = true
	v := follow(n)
	if v.Kind != yaml.MappingNode {
		text, ok := r.text(n, "format")
		if ok {
			name, size, _ := strings.Cut(text, " ")
			r.formatOf(in, n, name, &yaml.Node{Kind: yaml.ScalarNode, Value: size, Line: n.Line, Column: n.Column}, size != "")
		}
		return
	}
	if len(v.Content) != 2 {
		r.fail(n, "format must be one of %s, with or without options", strings.Join(formatNames, ", "))
		return
	}
	r.formatOf(in, v.Content[0], follow(v.Content[0]).Value, v.Content[1], true)
}

func (r *reader) formatOf(in *input, at *yaml.Node, name string, options *yaml.Node, given bool) {
	switch name {
	case "csv":
		in.steps = []step{r.step(at, "csv", options)}
	case "parquet":
		in.steps = []step{r.parquet(at, options, given)}
	case "jsonl":
		if given { // without options, the lines are unchanged
			in.steps = []step{r.step(at, "json", options)}
		}
	case "fixed":
		if !given {
			r.fail(at, "format: fixed requires the record size, as in: format: fixed 100")
			return
		}
		in.form = fixed
		in.record = r.number(options, "the size of a record", 1, sortkey.MaxSize)
	case "lines", "whole":
		if given && !isNull(options) && options.Value != "" {
			r.fail(options, "format: %s has no options", name)
		}
		in.anyBytes = true
		if name == "whole" {
			in.form = whole
		}
	default:
		r.fail(at, "format must be one of %s, not %.60s: %s", strings.Join(formatNames, ", "), strconv.Quote(name), suggest(name, formatNames))
	}
}
