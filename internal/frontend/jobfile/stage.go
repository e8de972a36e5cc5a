package jobfile

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// decl is a stage as the file has it.
type decl struct {
	node   *yaml.Node // of its name, or of it all
	name   string
	in     *input
	from   []item
	beside []item
	steps  []step
}

// step is one verb of a stage.
type step struct {
	name string
	node *yaml.Node
	verb verb
}

// stageName is what a stage may be called; what is made of it has longer names.
var stageName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,59}$`)

// stages reads the list of stages and lays them out. All is what those read that
// name nothing.
func (r *reader) stages(n *yaml.Node, all *input) []node.StageSpec {
	v := follow(n)
	if v.Kind != yaml.SequenceNode || len(v.Content) == 0 {
		r.fail(n, "stages is a list of stages, each a mapping with a name, not %s", describe(n))
		return nil
	}
	if len(v.Content) > protocol.MaxStages {
		r.fail(n, "there are %d stages, at most %d", len(v.Content), protocol.MaxStages)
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
		return nil // what follows would be about stages that are none
	}
	return r.compile(decls)
}

// stage reads one stage.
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
		r.fail(n, "this stage lacks a name")
	case named && !stageName.MatchString(d.name):
		r.fail(d.node, "%.60q is no name of a stage: it is of letters, digits, _ and -, at most 60, and begins with a letter or digit", d.name)
	}
	switch {
	case len(direct) > 1:
		r.fail(direct[1].node, "the stage does two things, %s and %s: list them in their order under steps:, or make two stages", direct[0].name, direct[1].name)
	case len(direct) == 1 && d.steps != nil:
		r.fail(direct[0].node, "the stage has steps, so %s belongs among them", direct[0].name)
	case len(direct) == 1:
		d.steps = direct
	}
	return d
}

// stageAdvice finds the place of what is not a stage's own.
func stageAdvice(name string) string {
	lower := strings.ReplaceAll(name, "-", "_")
	var of []string
	for _, v := range verbNames {
		if slices.Contains(optionNames(v), lower) {
			of = append(of, v)
		}
	}
	switch {
	case lower == "format" || lower == "sample" || lower == "split":
		return "it stands under in:, beside paths:"
	case len(of) == 1:
		return "it is an option of " + of[0] + ", and stands under that"
	case len(of) > 1:
		return "it is an option of " + strings.Join(of, ", ") + ", and stands under the one that it is of"
	}
	return ""
}

// steps reads the verbs of a stage that has several.
func (r *reader) steps(n *yaml.Node) []step {
	v := follow(n)
	if v.Kind != yaml.SequenceNode || len(v.Content) == 0 {
		r.fail(n, "steps is a list of verbs, each with its options, not %s", describe(n))
		return []step{}
	}
	if len(v.Content) > protocol.MaxSteps {
		r.fail(n, "steps has %d items, at most %d", len(v.Content), protocol.MaxSteps)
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
			r.fail(c, "an item of steps is one verb, and this has %s and %s: begin each with a dash, and indent options below their verb",
				follow(s.Content[0]).Value, follow(s.Content[2]).Value)
		default:
			r.fail(c, "an item of steps is a verb, as in - distinct, or a verb with its options, as in - head: 10, not %s", describe(c))
		}
	}
	return out
}

// sources holds that each stage reads something.
func (r *reader) sources(decls []*decl, all *input) {
	used := false
	for _, d := range decls {
		switch {
		case d.in != nil && d.from != nil:
			r.fail(d.node, "the stage %s has both in: and from:; read the two in stages of their own, and their union with from: of both", d.name)
		case d.in == nil && d.from == nil && all == nil:
			r.fail(d.node, "the stage %s reads nothing: say in: with paths, or from: with stages", d.name)
		case d.in == nil && d.from == nil:
			d.in, used = all, true
		}
		if d.in == all && d.in != nil {
			used = true
		}
	}
	switch {
	case all != nil && !used && all.instead:
		r.fail(all.node, "the inputs that were given for the job would replace its in:, and the file has none that a stage reads: each says for itself what it reads")
	case all != nil && !used:
		r.fail(all.node, "nothing reads the in: of the job: it is for stages that have neither in: nor from:")
	}
}

// references holds that stages read what stands above them, and that somebody
// reads each but the last.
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
				r.fail(ref.node, "the stage %s reads itself; a loop is written out, a stage for each round", d.name)
			case j > i && reaches(decls, at, j, i):
				r.fail(ref.node, "the stages %s and %s read each other: a job ends, and has no cycles; a loop is written out, a stage for each round", d.name, ref.text)
			case j > i:
				r.fail(ref.node, "the stage %s stands below, in line %d: put it above the stage that reads it", ref.text, decls[j].node.Line)
			}
			if ok {
				read[j] = true
			}
		}
	}
	for i, d := range decls[:len(decls)-1] {
		if !read[i] && d.name != "" && at[d.name] == i {
			r.fail(d.node, "nobody reads the stage %s, and only the last one gives the result: name it in from: or beside: of a later stage, move it to the end, or leave it out", d.name)
		}
	}
}

// reaches reports whether stage i reads stage j, or reads one that does.
func reaches(decls []*decl, at map[string]int, i, j int) bool {
	seen := make([]bool, len(decls))
	todo := []int{i}
	for len(todo) > 0 {
		k := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if k == j {
			return true
		}
		if seen[k] {
			continue
		}
		seen[k] = true
		for _, ref := range slices.Concat(decls[k].from, decls[k].beside) {
			if next, ok := at[ref.text]; ok {
				todo = append(todo, next)
			}
		}
	}
	return false
}
