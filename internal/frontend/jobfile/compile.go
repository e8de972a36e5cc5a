package jobfile

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/ops"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// compiler lays out stages.
type compiler struct {
	r       *reader
	out     []node.StageSpec
	made    map[string]pipe // what the stages of the file have come to
	readers map[string]int
	named   map[string]bool // the stages of the file
	taken   map[string]bool // names that were made up here
	of      *decl           // that is laid out
}

// pipe is a stage in the making: what it reads, and steps so far.
type pipe struct {
	spec   node.StageSpec
	by     string // the verb that began it
	form   form   // of what it gives
	record int64  // bytes of each, where form is fixed
	bytes  int64  // of the inputs, as far as known
	// alone says that a step counts on being the only one that reads what lies
	// beside.
	alone bool
	// tabs reports that a built-in verb wrote the lines, with tabs between their fields.
	tabs bool
}

// compile lays out what stages say.
func (r *reader) compile(decls []*decl) []node.StageSpec {
	c := &compiler{r: r, made: map[string]pipe{}, readers: map[string]int{}, named: map[string]bool{}, taken: map[string]bool{}}
	for _, d := range decls {
		c.named[d.name] = true
		for _, ref := range d.from {
			c.readers[ref.text]++
		}
		for _, ref := range d.beside {
			c.readers[ref.text] += 2 // who reads it whole needs it as it is
		}
	}
	for _, d := range decls {
		c.of = d
		if len(d.beside) > 0 && !slices.ContainsFunc(d.steps, looksBeside) {
			r.fail(d.beside[0].node, "beside has no effect: it is for programs, and for operations (op:) that read another stage whole")
		}
		c.stage(d)
	}
	for i := range c.out {
		if n := len(c.out[i].Steps); n > protocol.MaxSteps {
			r.fail(decls[0].node, "the stage %s has %d steps, at most %d: divide it", c.out[i].Name, n, protocol.MaxSteps)
		}
	}
	c.settleInputs()
	return c.out
}

// looksBeside reports whether a step reads what lies beside.
func looksBeside(s step) bool {
	switch v := s.verb.(type) {
	case *runs, *reduces:
		return true
	case *operations:
		return v.beside
	}
	return false
}

// stage lays out one stage of the file.
func (c *compiler) stage(d *decl) {
	if len(d.steps) > 0 {
		if j, ok := d.steps[0].verb.(*joins); ok && d.in == nil {
			c.joined(d, j)
			return
		}
	}
	p := c.open(d)
	if d.in != nil {
		c.follow(d, &p, d.in.steps, 0)
	}
	c.finish(d, &p, d.steps)
}

// finish adds the verbs that are left, and keeps the stage under its name.
func (c *compiler) finish(d *decl, p *pipe, steps []step) {
	left := 0
	for _, s := range steps {
		if _, is := s.verb.(wide); is {
			left++
		}
	}
	c.follow(d, p, steps, left)
	p.spec.Name = d.name
	p.spec.Pairs = p.form == pairs
	c.made[d.name] = *p
	c.emit(p.spec)
}

// follow adds verbs, of which so many make stages of their own.
func (c *compiler) follow(d *decl, p *pipe, steps []step, wides int) {
	for _, s := range steps {
		if _, is := s.verb.(nothing); is {
			continue
		}
		if !slices.Contains(s.verb.takes(), p.form) {
			c.r.fail(s.node, "%s reads %s, and here it gets %s", s.name, describeForms(s.verb.takes()), p.describe())
			return
		}
		w, is := s.verb.(wide)
		name := ""
		if is {
			if wides--; wides == 0 {
				name = d.name
			} else {
				name = c.label(s.name)
			}
			c.source(p, w.twice())
		}
		if p.by == "" {
			p.by = s.name
		}
		if err := s.verb.lay(c, p, name); err != nil {
			c.r.fail(s.node, "%s: %v", s.name, err)
			return
		}
		p.tabs = writesTabs(s, p.tabs)
		if is {
			p.by, p.alone, p.bytes = s.name, false, 0
		}
	}
}

func describeForms(all []form) string {
	switch {
	case slices.Contains(all, whole):
		return "lines, records or files"
	case slices.Contains(all, pairs):
		return "length-prefixed pairs"
	case slices.Contains(all, fixed):
		return "lines or records"
	}
	return "lines"
}

// describe says what the stage gives, and what can be done with that.
func (p *pipe) describe() string {
	switch p.form {
	case pairs:
		return "length-prefixed pairs: make lines of them with an operation (op:), such as values or sketch-estimate"
	case fixed:
		return fmt.Sprintf("records of %d bytes: a program can read them (map:), and sort: with offset and length", p.record)
	case whole:
		return "whole files: a program can read them (map:)"
	}
	return "lines"
}

// open begins a stage with what it reads.
func (c *compiler) open(d *decl) pipe {
	if d.in != nil {
		return pipe{
			spec: node.StageSpec{
				Inputs: d.in.paths, Split: d.in.split, Sample: d.in.sample, Record: recordOf(d.in),
				Text: d.in.form == lines, TextOnly: d.in.form == lines && !d.in.anyBytes,
			},
			form: d.in.form, record: d.in.record, bytes: d.in.bytes,
		}
	}
	if len(d.from) == 1 && len(d.steps) > 0 {
		if p, ok := c.reopen(d.from[0].text, d.steps[0].verb); ok {
			return p
		}
	}
	p := pipe{spec: node.StageSpec{From: texts(d.from)}, tabs: true}
	for i, ref := range d.from {
		one := c.made[ref.text]
		switch {
		case one.form == fixed || one.form == whole:
			c.r.fail(ref.node, "the stage %s gives %s", ref.text, one.describe())
		case i > 0 && one.form != p.form:
			c.r.fail(ref.node, "the stage %s gives other records than %s: %s", ref.text, d.from[0].text, one.describe())
		}
		p.form, p.tabs = one.form, p.tabs && one.tabs
	}
	if p.form == fixed || p.form == whole {
		p.form = lines // it was said what is wrong
	}
	return p
}

func recordOf(in *input) int64 {
	if in.form == whole {
		return protocol.WholeFiles
	}
	return in.record
}

// reopen goes on with a stage that nobody else reads, where the verb would only
// read it to write something else.
func (c *compiler) reopen(name string, v verb) (pipe, bool) {
	w, is := v.(wide)
	p := c.made[name]
	if !is || c.readers[name] != 1 || w.twice() && (len(p.spec.Inputs) == 0 || !samples(v)) {
		return pipe{}, false
	}
	at := slices.IndexFunc(c.out, func(s node.StageSpec) bool { return s.Name == name })
	c.out = slices.Delete(c.out, at, at+1)
	return p, true
}

// samples reports whether a verb that reads its source twice reads little of it
// the first time, where it is inputs.
func samples(v verb) bool {
	_, is := v.(*sorts)
	return is
}

// source makes of a stage what a verb can read: a stage with a name if it does
// anything, and one that is done where it would be run twice.
func (c *compiler) source(p *pipe, twice bool) {
	if p.spec.Name == "" && p.by != "" {
		p.spec.Name = c.label(p.by)
	}
	again := p.spec.Kind == protocol.ReduceStage || len(p.spec.Steps) > 0 && len(p.spec.Inputs) == 0
	if twice && again {
		c.cut(p)
	}
}

// cut ends the stage, so that what follows reads its result.
func (c *compiler) cut(p *pipe) {
	if p.spec.Name == "" || p.spec.Name == c.of.name { // that is the name of the last one
		p.spec.Name = c.label(cmp.Or(p.by, "read"))
	}
	p.spec.Pairs = p.form == pairs
	c.emit(p.spec)
	*p = pipe{spec: node.StageSpec{From: []string{p.spec.Name}}, form: p.form, record: p.record, tabs: p.tabs}
}

// label is a name for a stage that the one of the file is made of.
func (c *compiler) label(verb string) string {
	switch verb { // package flow has the verb for stages of its own
	case "sample":
		verb = "sampled"
	case "count":
		verb = "counted"
	}
	name := c.of.name + "-" + verb
	for n := 2; c.taken[name] || c.named[name]; n++ {
		name = fmt.Sprintf("%s-%s-%d", c.of.name, verb, n)
	}
	c.taken[name] = true
	return name
}

// emit keeps a stage that is done.
func (c *compiler) emit(s node.StageSpec) {
	_, done := c.made[s.Name]
	clash := c.named[s.Name] && !done && s.Name != c.of.name
	if clash || slices.ContainsFunc(c.out, func(o node.StageSpec) bool { return o.Name == s.Name }) {
		c.r.fail(c.of.node, "the stage %s is made of several, and one of them would be named %s, as another stage is: rename one of the two", c.of.name, s.Name)
		return
	}
	c.out = append(c.out, s)
}

// take keeps all stages but the last, with which the pipe goes on.
func (c *compiler) take(p *pipe, stages []node.StageSpec, gives form) {
	for _, s := range stages[:len(stages)-1] {
		c.emit(s)
	}
	p.spec, p.form = stages[len(stages)-1], gives
}

// runs adds a program, which finds what the file says beside it.
func (c *compiler) runs(p *pipe, program node.ProgramSpec) {
	if len(c.of.beside) > 0 && p.alone {
		c.cut(p)
	}
	for _, b := range c.of.beside {
		if !slices.Contains(p.spec.Beside, b.text) {
			p.spec.Beside = append(p.spec.Beside, b.text)
		}
	}
	p.spec.Steps = append(p.spec.Steps, program)
}

// operation adds a built-in operation. It fails for arguments that it does not
// take.
func (c *compiler) operation(p *pipe, op node.ProgramSpec) error {
	if err := ops.Check(op.Func, []byte(op.Args)); err != nil {
		return err
	}
	p.spec.Steps = append(p.spec.Steps, op)
	return nil
}
