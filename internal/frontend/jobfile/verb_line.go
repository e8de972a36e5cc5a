package jobfile

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/frontend/flow"
)

// opVerb is a verb that runs a built-in operation on the stage's input.
type opVerb struct {
	op     api.ProgramSpec
	in     form
	out    form
	beside bool // the operation reads one stage as side data
}

func (v *opVerb) takes() []form { return []form{v.in} }

func (v *opVerb) compile(c *compiler, p *pipe) error {
	if v.beside {
		if len(c.current.beside) != 1 {
			return fmt.Errorf("the operation needs side data: name exactly one stage in beside: of the stage %s", c.current.name)
		}
		if len(p.spec.Beside) > 0 {
			c.cut(p)
		}
		p.spec.Beside, p.alone = []string{c.current.beside[0].text}, true
	}
	p.form = v.out
	return c.operation(p, v.op)
}

// checkOp validates the arguments of an operation.
func (r *reader) checkOp(n *yaml.Node, op api.ProgramSpec) {
	if err := ops.Check(op.Func, []byte(op.Args)); err != nil {
		r.fail(n, "%s", strings.TrimPrefix(err.Error(), "invalid arguments for operation "))
	}
}

func readSample(r *reader, n *yaml.Node, name string) verb {
	var args struct {
		Fraction float64 `json:"fraction"`
		Seed     int64   `json:"seed"`
	}
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { args.Fraction = r.fraction(n, "fraction") },
		func(n *yaml.Node) { args.Seed = r.number(n, "seed", 0, 1<<62) })
	r.needs(n, seen, name, "fraction", "sample: 0.01")
	return &opVerb{op: flow.Op("sample", args)}
}

// These operations read or write pairs regardless of their format argument, or read side data.
var (
	readPairs  = []string{"values", "sketch-merge", "sketch-estimate"}
	writePairs = []string{"keys", "fixed", "pick", "sketch", "sketch-merge", "splitters"}
	readBeside = []string{"joinlookup", "lookup", "number", "sketch-filter"}
)

// readOp parses an operation: its name, or a mapping from its name to its arguments.
func readOp(r *reader, n *yaml.Node, _ string) verb {
	name, args := follow(n), (*yaml.Node)(nil)
	if name.Kind == yaml.MappingNode && len(name.Content) == 2 {
		name, args = follow(name.Content[0]), name.Content[1]
	}
	if name.Kind != yaml.ScalarNode || isNull(name) {
		r.fail(n, "op must be the name of an operation, or a mapping from the name to its arguments, as in op: {head: {n: 10}}, not %s", describe(n))
		return invalidVerb{}
	}
	if !slices.Contains(ops.Names(), name.Value) {
		r.fail(n, "op: there is no operation %.60q: %s", name.Value, suggest(name.Value, ops.Names()))
		return invalidVerb{}
	}
	if name.Value == "join" {
		r.fail(n, "op: join: it reads several streams: use the verb join: instead")
		return invalidVerb{}
	}
	if strings.HasPrefix(name.Value, "table-") {
		r.fail(n, "op: %s is a part of the verbs for tables: use those instead", name.Value)
		return invalidVerb{}
	}
	given, err := arguments(args)
	if err != nil {
		r.fail(args, "op: the arguments of %s: %v", name.Value, err)
		return invalidVerb{}
	}
	v := &opVerb{op: flow.Op(name.Value, given), beside: slices.Contains(readBeside, name.Value)}
	r.checkOp(n, v.op)
	v.in, v.out = forms(name.Value, given)
	return v
}

// forms returns the forms of an operation's input and output.
func forms(name string, args map[string]any) (in, out form) {
	if args["format"] == "pairs" {
		in, out = pairs, pairs
	}
	switch {
	case name == "count":
		out = lines
	case name == "fixed":
		in = fixed
	case slices.Contains(readPairs, name):
		in, out = pairs, lines
	}
	if slices.Contains(writePairs, name) {
		out = pairs
	}
	return in, out
}

// arguments converts an operation's arguments to values that JSON can encode.
func arguments(n *yaml.Node) (map[string]any, error) {
	args := map[string]any{}
	if n == nil || isNull(n) {
		return args, nil
	}
	if follow(n).Kind != yaml.MappingNode {
		return nil, fmt.Errorf("they must be a mapping, not %s", describe(n))
	}
	if err := n.Decode(&args); err != nil {
		return nil, fmt.Errorf("%s", strings.ReplaceAll(strings.TrimPrefix(err.Error(), "yaml: "), "\n", " "))
	}
	if _, err := json.Marshal(args); err != nil {
		return nil, fmt.Errorf("they cannot be encoded as JSON: %w", err)
	}
	return args, nil
}
