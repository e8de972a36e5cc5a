package jobfile

import (
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
)

// verb is an operation of a stage, with its options. It is either narrow or wide.
type verb interface {
	// takes returns the forms of records that the verb accepts.
	takes() []form
}

// narrow is a verb that adds steps to the current stage.
type narrow interface {
	compile(c *compiler, p *pipe) error
}

// wide is a verb that ends the current stage and creates stages of its own.
type wide interface {
	// twice reports whether the verb reads its source twice.
	twice() bool
	// stages returns the stages that replace p's. The last one has the given name.
	stages(c *compiler, p *pipe, name string) ([]api.StageSpec, error)
}

// countWide returns the number of wide verbs among steps.
func countWide(steps []step) (n int) {
	for _, s := range steps {
		if _, is := s.verb.(wide); is {
			n++
		}
	}
	return n
}

// onLines is embedded by verbs that read lines once.
type onLines struct{}

func (onLines) takes() []form { return []form{lines} }
func (onLines) twice() bool   { return false }

// shuffleVerb is a wide verb whose stages depend only on their name and source.
type shuffleVerb struct {
	onLines
	build func(name string, source api.StageSpec) []api.StageSpec
}

func (v shuffleVerb) stages(_ *compiler, p *pipe, name string) ([]api.StageSpec, error) {
	return v.build(name, p.spec), nil
}

// partitionedVerb is like shuffleVerb, for stages that also depend on a number of partitions.
type partitionedVerb struct {
	onLines
	partitions int
	build      func(name string, source api.StageSpec, partitions int) []api.StageSpec
}

func (v partitionedVerb) stages(c *compiler, p *pipe, name string) ([]api.StageSpec, error) {
	return v.build(name, p.spec, c.parts.hashed(c.current, v.partitions, c.relies)), nil
}

// verbs maps each verb to the parser of its options.
var verbs = map[string]func(r *reader, n *yaml.Node, name string) verb{
	"map": readProgramVerb, "flatmap": readProgramVerb, "filter": readProgramVerb,
	"reduce": readReduce, "aggregate": readAggregate, "group": readGroup,
	"join": readJoin, "union": readUnion,
	"distinct": readDistinct, "sample": readSample, "head": readHead,
	"repartition": readRepartition, "coalesce": readCoalesce,
	"sort": readSort, "top": readTop,
	"count": readCount, "sum": readSum, "total": readTotal, "index": readIndex,
	"csv": readCSV, "json": readJSON, "sketch": readSketch, "op": readOp,
	"where": readWhere, "select": readSelect,
}

var verbNames = slices.Sorted(maps.Keys(verbOptions))

// verbOptions lists the options of each verb. The first is the main option, whose value may be
// given without its name. It is "" for a verb without one.
var verbOptions = map[string][]string{
	"map": {"program"}, "flatmap": {"program"}, "filter": {"program"},
	"reduce":      {"program", "combine", "partitions", "key", "order", "separator"},
	"aggregate":   {"program", "combine", "by", "count", "sum", "mean", "min", "max", "partitions"},
	"group":       {"separator", "order", "lossy", "partitions"},
	"join":        {"how", "absent", "broadcast", "partitions", "on"},
	"where":       {"conditions"},
	"select":      {""},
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
	"csv":         {"header", "columns", "comma", "to", "escape", "lossy", "skip", "trim", "ragged", "multiline", "quote", "encoding", "types", "nulls"},
	"json":        {"fields", "absent", "escape"},
	"sketch":      {"kind", "precision", "capacity", "rate", "width", "depth", "keys", "estimate"},
	"op":          {""},
}

// step parses a verb and its options. At is the verb's position.
func (r *reader) step(at *yaml.Node, name string, options *yaml.Node) step {
	s := step{name: name, node: at, verb: invalidVerb{}}
	if read, ok := verbs[name]; ok {
		s.verb = read(r, options, name)
	} else {
		r.fail(at, "unknown verb %.60q: %s", name, suggest(name, verbNames))
	}
	return s
}

// invalidVerb is the placeholder for a verb that could not be parsed.
type invalidVerb struct{}

func (invalidVerb) takes() []form { return nil }

// verbFields parses a verb's options: nothing, the main option's value, or a mapping. Set holds a
// parser for each name in verbOptions. The result maps the given options to their nodes.
func (r *reader) verbFields(n *yaml.Node, verb string, set ...func(n *yaml.Node)) map[string]*yaml.Node {
	var fields []field
	for i, name := range verbOptions[verb] {
		if name != "" {
			fields = append(fields, field{name, set[i]})
		}
	}
	v := follow(n)
	main := verbOptions[verb][0]
	switch {
	case isNull(v):
		return nil
	case v.Kind == yaml.MappingNode:
		return r.mapping(n, verb, fields, nil)
	case main == "" && v.ShortTag() == "!!bool" && v.Value == "true":
		return nil
	case main == "" && len(fields) == 0:
		r.fail(n, "%s takes no options, but got %s", verb, describe(n))
		return nil
	case main == "":
		r.fail(n, "%s takes a mapping of options, or nothing, not %s", verb, describe(n))
		return nil
	}
	set[0](n)
	return map[string]*yaml.Node{main: n}
}

// needs reports whether a required option is present, and records an error if it is not.
func (r *reader) needs(n *yaml.Node, seen map[string]*yaml.Node, verb, option, example string) bool {
	if seen[option] != nil {
		return true
	}
	r.fail(n, "%s requires %s, as in %s", verb, option, example)
	return false
}

// programVerb is a verb that runs a program on the stage's input.
type programVerb struct{ program api.ProgramSpec }

func readProgramVerb(r *reader, n *yaml.Node, name string) verb {
	v := &programVerb{}
	seen := r.verbFields(n, name, func(n *yaml.Node) { v.program = r.program(n, name) })
	r.needs(n, seen, name, "program", name+": words.go")
	return v
}

func (*programVerb) takes() []form { return []form{lines, fixed, whole} }

func (v *programVerb) compile(c *compiler, p *pipe) error {
	c.addProgram(p, v.program)
	p.form = lines
	return nil
}
