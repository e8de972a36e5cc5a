package jobfile

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// decl is a stage as declared in the file.
type decl struct {
	node   *yaml.Node // the stage's name, or the whole stage if it has none
	name   string
	in     *input
	from   []item
	beside []item
	steps  []step
	usage  usage    // of its input
	relies reliance // on its input
}

// step is one verb of a stage.
type step struct {
	name   string
	node   *yaml.Node
	verb   verb
	after  usage    // of its output
	relies reliance // on its output
}

// stageName matches valid stage names. The length leaves room for generated suffixes.
var stageName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,59}$`)

// stages parses and compiles the list of stages. All is the input of stages that name none.
func (r *reader) stages(n *yaml.Node, all *input) []api.StageSpec {
	v := follow(n)
	if v.Kind != yaml.SequenceNode || len(v.Content) == 0 {
		r.fail(n, "stages must be a list of mappings, each with a name, not %s", describe(n))
		return nil
	}
	if len(v.Content) > protocol.MaxStages {
		r.fail(n, "there are %d stages, but the limit is %d", len(v.Content), protocol.MaxStages)
		return nil
	}
	var decls []*decl
	at := map[string]*decl{}
	for _, c := range v.Content {
		d := r.stage(c)
		if first := at[d.name]; first != nil && d.name != "" {
			r.fail(d.node, "two stages are named %s, the first in line %d", d.name, first.node.Line)
		} else {
			at[d.name] = d
		}
		decls = append(decls, d)
	}
	r.sources(decls, all)
	r.references(decls)
	if len(r.mistakes) > 0 {
		return nil // compiling invalid stages would only add misleading errors
	}
	return r.compile(decls)
}

// stage parses one stage.
func (r *reader) stage(n *yaml.Node) *decl {
	d := &decl{node: n}
	var direct []step
	named := false
	fields := []field{
		{"name", func(n *yaml.Node) {
			d.name, named = r.text(n, "the name of a stage")
			d.node = n
		}},
		{"in", func(n *yaml.Node) { d.in = r.input(n, nil) }},
		{"from", func(n *yaml.Node) { d.from = r.list(n, "from") }},
		{"beside", func(n *yaml.Node) { d.beside = r.list(n, "beside") }},
		{"steps", func(n *yaml.Node) { d.steps = r.steps(n) }},
	}
	for _, name := range verbNames {
		fields = append(fields, field{name, func(n *yaml.Node) {
			direct = append(direct, r.step(n, name, n))
		}})
	}
	seen := r.mapping(n, "a stage", fields, stageAdvice)
	for i := range direct {
		direct[i].node = seen[direct[i].name]
	}
	switch {
	case seen["name"] == nil && follow(n).Kind == yaml.MappingNode:
		r.fail(n, "this stage has no name")
	case named && !stageName.MatchString(d.name):
		r.fail(d.node, "invalid stage name %.60q: use up to 60 letters, digits, _ and -, starting with a letter or digit", d.name)
	}
	switch {
	case len(direct) > 1:
		r.fail(direct[1].node, "the stage has two verbs, %s and %s: list them in order under steps:, or make two stages", direct[0].name, direct[1].name)
	case len(direct) == 1 && d.steps != nil:
		r.fail(direct[0].node, "the stage has steps, so %s belongs among them", direct[0].name)
	case len(direct) == 1:
		d.steps = direct
	}
	return d
}

// stageAdvice returns a hint for a field that belongs inside in or a verb.
func stageAdvice(name string) string {
	lower := strings.ReplaceAll(name, "-", "_")
	var of []string
	for _, v := range verbNames {
		if slices.Contains(verbOptions[v], lower) {
			of = append(of, v)
		}
	}
	switch {
	case lower == "format" || lower == "sample" || lower == "split":
		return "it belongs under in:, next to paths:"
	case len(of) == 1:
		return "it is an option of " + of[0] + ": put it under that verb"
	case len(of) > 1:
		return "it is an option of " + strings.Join(of, ", ") + ": put it under one of those verbs"
	}
	return ""
}

// steps parses a list of verbs.
func (r *reader) steps(n *yaml.Node) []step {
	v := follow(n)
	if v.Kind != yaml.SequenceNode || len(v.Content) == 0 {
		r.fail(n, "steps must be a list of verbs, each with its options, not %s", describe(n))
		return []step{}
	}
	if len(v.Content) > protocol.MaxSteps {
		r.fail(n, "steps has %d items, but the limit is %d", len(v.Content), protocol.MaxSteps)
		return []step{}
	}
	out := []step{}
	for _, c := range v.Content {
		s := follow(c)
		switch {
		case s.Kind == yaml.MappingNode && len(s.Content) == 2:
			out = append(out, r.step(s.Content[0], follow(s.Content[0]).Value, s.Content[1]))
		case s.Kind == yaml.ScalarNode && !isNull(s):
			out = append(out, r.step(c, s.Value, &yaml.Node{Kind: yaml.ScalarNode, Line: c.Line, Column: c.Column}))
		case s.Kind == yaml.MappingNode && len(s.Content) > 2 && endedByComma(s, s.Content[2], s.Content[3]):
			r.fail(s.Content[2], "%s", commaEnds)
		case s.Kind == yaml.MappingNode && len(s.Content) > 2:
			r.fail(c, "an item of steps must be one verb, but this has %s and %s: begin each with a dash, and indent options below their verb",
				follow(s.Content[0]).Value, follow(s.Content[2]).Value)
		default:
			r.fail(c, "an item of steps must be a verb, as in - distinct, or a verb with its options, as in - head: 10, not %s", describe(c))
		}
	}
	return out
}

// sources checks that each stage has exactly one kind of input.
func (r *reader) sources(decls []*decl, all *input) {
	used := false
	for _, d := range decls {
		switch {
		case d.in != nil && d.from != nil:
			r.fail(d.node, "the stage %s has both in: and from:; read the files in a separate stage, and list that in from:", d.name)
		case d.in == nil && d.from == nil && all == nil:
			r.fail(d.node, "the stage %s has no input: add in: with paths, or from: with stages", d.name)
		case d.in == nil && d.from == nil:
			d.in, used = all, true
		}
	}
	switch {
	case all != nil && !used && all.overridden:
		r.fail(all.node, "the given inputs would replace the job's in:, but every stage names its own input")
	case all != nil && !used:
		r.fail(all.node, "no stage reads the job's in:, which applies only to stages that have neither in: nor from:")
	}
}

// references checks that stages read only earlier stages, and that every stage but the last is
// read.
func (r *reader) references(decls []*decl) {
	at := map[string]int{}
	var known []string
	for i, d := range decls {
		if _, twice := at[d.name]; !twice {
			at[d.name] = i
		}
		known = append(known, d.name)
	}
	read := make([]bool, len(decls))
	for i, d := range decls {
		for _, ref := range slices.Concat(d.from, d.beside) {
			j, ok := at[ref.text]
			switch {
			case !ok:
				r.fail(ref.node, "there is no stage %.60q: %s", ref.text, suggest(ref.text, known))
			case j == i:
				r.fail(ref.node, "the stage %s reads itself: write a loop as one stage per round", d.name)
			case j > i && reaches(decls, at, j, i, map[int]bool{}):
				r.fail(ref.node, "the stages %s and %s read each other, but cycles are not allowed: write a loop as one stage per round", d.name, ref.text)
			case j > i:
				r.fail(ref.node, "the stage %s is defined later, in line %d: move it above the stage that reads it", ref.text, decls[j].node.Line)
			}
			if ok {
				read[j] = true
			}
		}
	}
	for i, d := range decls[:len(decls)-1] {
		if !read[i] && d.name != "" && at[d.name] == i {
			r.fail(d.node, "no stage reads %s, and only the last stage produces the result: "+
				"name it in from: or beside: of a later stage, move it to the end, or remove it", d.name)
		}
	}
}

// reaches reports whether stage i reads stage j, directly or indirectly. It skips the stages in seen.
func reaches(decls []*decl, at map[string]int, i, j int, seen map[int]bool) bool {
	seen[i] = true
	return i == j || slices.ContainsFunc(slices.Concat(decls[i].from, decls[i].beside), func(ref item) bool {
		next, ok := at[ref.text]
		return ok && !seen[next] && reaches(decls, at, next, j, seen)
	})
}
