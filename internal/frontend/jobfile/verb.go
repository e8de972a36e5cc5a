package jobfile

import (
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/node"
)

// verb is what a stage does, with its options.
type verb interface {
	// takes are the forms of records that it reads.
	takes() []form
	// lay adds it to a stage in the making, in stages that end in one of the name,
	// if it makes any.
	lay(c *compiler, p *pipe, name string) error
}

// wide is a verb that makes stages of its own: it ends the one that it is in.
type wide interface {
	verb
	// twice reports whether it reads its source two times.
	twice() bool
}

// verbs read the options of each.
var verbs = map[string]func(r *reader, n *yaml.Node, name string) verb{
	"map": readRuns, "flatmap": readRuns, "filter": readRuns,
	"reduce": readReduce, "aggregate": readAggregate, "group": readGroup,
	"join": readJoin, "union": readUnion,
	"distinct": readDistinct, "sample": readSample, "head": readHead,
	"repartition": readRepartition, "coalesce": readCoalesce,
	"sort": readSort, "top": readTop,
	"count": readCount, "sum": readSum, "total": readTotal, "index": readIndex,
	"csv": readCSV, "json": readJSON, "sketch": readSketch, "op": readOp,
}

var verbNames = slices.Sorted(maps.Keys(verbOptions))

// verbOptions are the names of each verb's options; that of its main one, which
// may stand alone, comes first, or "" where there is none.
var verbOptions = map[string][]string{
	"map": {"program"}, "flatmap": {"program"}, "filter": {"program"},
	"reduce":      {"program", "combine", "partitions", "key", "order", "separator"},
	"aggregate":   {"program", "combine"},
	"group":       {"separator", "order", "lossy", "partitions"},
	"join":        {"how", "absent", "broadcast", "partitions"},
	"union":       {""},
	"distinct":    {"by", "separator", "partitions"},
	"sample":      {"fraction", "seed"},
	"head":        {"n"},
	"repartition": {"partitions", "by_key"},
	"coalesce":    {"parts"},
	"sort":        {"by", "separator", "partitions", "offset", "length"},
	"top":         {"n", "by", "separator"},
	"count":       {""},
	"sum":         {"", "partitions"},
	"total":       {""},
	"index":       {"first"},
	"csv":         {"header", "columns", "comma", "to", "escape", "lossy", "skip", "trim", "ragged", "multiline"},
	"json":        {"fields", "absent", "escape"},
	"sketch":      {"kind", "precision", "capacity", "rate", "width", "depth", "keys", "estimate"},
	"op":          {""},
}

func optionNames(verb string) []string { return verbOptions[verb] }

// step reads a verb and its options; at is where it stands.
func (r *reader) step(at *yaml.Node, name string, options *yaml.Node) step {
	s := step{name: name, node: at, verb: nothing{}}
	if read, ok := verbs[name]; ok {
		s.verb = read(r, options, name)
	} else {
		r.fail(at, "%.60q is no verb: %s", name, suggest(name, verbNames))
	}
	return s
}

// nothing is what stands in the place of a verb that could not be read.
type nothing struct{}

func (nothing) takes() []form                      { return nil }
func (nothing) lay(*compiler, *pipe, string) error { return nil }

// options reads the options of a verb by the names in verbOptions: nothing, its
// main one alone, or a mapping. It returns where those stand that are given.
func (r *reader) verbFields(n *yaml.Node, verb string, set ...func(n *yaml.Node)) map[string]*yaml.Node {
	var fields []field
	for i, name := range optionNames(verb) {
		if name != "" {
			fields = append(fields, field{name, set[i]})
		}
	}
	v := follow(n)
	main := optionNames(verb)[0]
	switch {
	case isNull(v):
		return nil
	case v.Kind == yaml.MappingNode:
		return r.mapping(n, verb, fields, nil)
	case main == "" && v.ShortTag() == "!!bool" && v.Value == "true":
		return nil
	case main == "" && len(fields) == 0:
		r.fail(n, "%s has no options, and got %s", verb, describe(n))
		return nil
	case main == "":
		r.fail(n, "%s takes a mapping of options, or nothing, not %s", verb, describe(n))
		return nil
	}
	set[0](n)
	return map[string]*yaml.Node{main: n}
}

// needs fails where an option is missing, and returns whether it is there.
func (r *reader) needs(n *yaml.Node, seen map[string]*yaml.Node, verb, option, example string) bool {
	if seen[option] != nil {
		return true
	}
	r.fail(n, "%s lacks %s, as in %s", verb, option, example)
	return false
}

// runs is a program that reads what the stage reads.
type runs struct{ program node.ProgramSpec }

func readRuns(r *reader, n *yaml.Node, name string) verb {
	v := &runs{}
	seen := r.verbFields(n, name, func(n *yaml.Node) { v.program = r.program(n, name) })
	r.needs(n, seen, name, "program", name+": words.go")
	return v
}

func (*runs) takes() []form { return []form{lines, fixed, whole} }

func (v *runs) lay(c *compiler, p *pipe, _ string) error {
	c.runs(p, v.program)
	p.form = lines
	return nil
}
