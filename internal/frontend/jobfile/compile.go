package jobfile

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/protocol"
)

// compiler converts the stages of a file to the stages of a job.
type compiler struct {
	r        *reader
	out      []api.StageSpec
	compiled map[string]pipe // the result of each compiled stage of the file
	readers  map[string]int
	named    map[string]bool // the names of the file's stages
	taken    map[string]bool // the generated names
	current  *decl           // the stage being compiled
	after    usage           // of the output of the step being compiled
	relies   reliance        // on that output
	parts    *partitioner
}

// pipe is a stage under construction: its input and its steps so far.
type pipe struct {
	spec   api.StageSpec
	by     string // the verb that started it
	form   form   // the form of its output
	record int64  // the record size, if form is fixed
	bytes  int64  // the estimated input size
	// alone reports that a step requires exclusive use of the stage's side data.
	alone bool
	// tabs reports that a built-in verb wrote the lines, with tabs between their fields.
	tabs bool
	// columns describes the lines if they are the rows of a table, and is nil otherwise.
	columns table.Schema
	// escaped reports that the lines were such rows before a program or another verb saw them, so that
	// their fields have escapes instead of quotes.
	escaped bool
	// broken reports that a mistake has been reported, so that the columns are unknown.
	broken bool
}

// hasEscapes reports whether the lines are the rows of a table, or derive from such rows.
func (p pipe) hasEscapes() bool { return p.escaped || p.columns != nil }

// compile converts the declared stages to job stages.
func (r *reader) compile(decls []*decl) []api.StageSpec {
	c := &compiler{r: r, compiled: map[string]pipe{}, readers: map[string]int{}, named: map[string]bool{}, taken: map[string]bool{}}
	for _, d := range decls {
		c.named[d.name] = true
		for _, ref := range d.from {
			c.readers[ref.text]++
		}
		for _, ref := range d.beside {
			c.readers[ref.text] += 2 // a stage that is side data must be kept unchanged
		}
	}
	traceUsage(decls, usage{all: true, named: r.csvOutput != nil})
	traceReliance(decls, r.result)
	c.parts = newPartitioner(r, decls)
	for _, d := range decls {
		c.current = d
		if len(d.beside) > 0 && !slices.ContainsFunc(d.steps, readsSideData) {
			r.fail(d.beside[0].node, "beside has no effect: only programs and some operations (op:) read side data")
		}
		c.stage(d)
	}
	if r.csvOutput != nil {
		c.writeCSV(r.csvOutput, c.current.name)
	}
	for i := range c.out {
		if n := len(c.out[i].Steps); n > protocol.MaxSteps {
			r.fail(decls[0].node, "the stage %s has %d steps, but the limit is %d: divide it", c.out[i].Name, n, protocol.MaxSteps)
		}
	}
	c.settleInputs()
	return c.out
}

// readsSideData reports whether a step can read the stages in beside.
func readsSideData(s step) bool {
	switch v := s.verb.(type) {
	case *programVerb, *reduceVerb:
		return true
	case *opVerb:
		return v.beside
	}
	return false
}

// stage compiles one stage of the file.
func (c *compiler) stage(d *decl) {
	if len(d.steps) > 0 {
		if j, ok := d.steps[0].verb.(*joinVerb); ok && d.in == nil {
			c.joinStage(d, j)
			return
		}
	}
	p := c.open(d)
	if d.in != nil {
		c.addSteps(d, &p, c.inputSteps(d, &p), 0)
	}
	c.finish(d, &p, d.steps)
}

// finish adds the remaining steps, and emits the stage under its declared name.
func (c *compiler) finish(d *decl, p *pipe, steps []step) {
	c.addSteps(d, p, steps, countWide(steps))
	p.spec.Name = d.name
	p.spec.Pairs = p.form == pairs
	c.compiled[d.name] = *p
	c.emit(p.spec)
}

// addSteps adds steps to p. Wides is the number of wide verbs among them; the last of these gets the
// declared name.
func (c *compiler) addSteps(d *decl, p *pipe, steps []step, wides int) {
	for _, s := range steps {
		if _, is := s.verb.(invalidVerb); is || p.broken {
			continue
		}
		if !slices.Contains(s.verb.takes(), p.form) {
			c.r.fail(s.node, "%s reads %s, but its input is %s", s.name, describeForms(s.verb.takes()), p.describe())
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
		p.by = cmp.Or(p.by, s.name)
		c.after = s.after
		c.relies = s.relies
		p.escaped = p.hasEscapes()
		var stages []api.StageSpec
		var err error
		if !is {
			err = s.verb.(narrow).compile(c, p)
		} else if stages, err = w.stages(c, p, name); err == nil {
			c.take(p, stages)
			p.by, p.alone, p.bytes = s.name, false, 0
		}
		if err != nil {
			c.r.fail(s.node, "%s: %v", s.name, err)
			p.broken = true
			return
		}
		p.tabs = writesTabs(s, p.tabs)
		p.columns = columnsAfter(s, p.columns)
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

// describe names the form of the stage's output, and suggests how to use it.
func (p *pipe) describe() string {
	switch p.form {
	case pairs:
		return "length-prefixed pairs: convert them to lines with an operation (op:), such as values or sketch-estimate"
	case fixed:
		return fmt.Sprintf("records of %d bytes: read them with a program (map:), or use sort: with offset and length", p.record)
	case whole:
		return "whole files: read them with a program (map:)"
	}
	return "lines"
}

// open starts a pipe with the input of a stage.
func (c *compiler) open(d *decl) pipe {
	if d.in != nil {
		return pipe{
			spec: api.StageSpec{
				Inputs: d.in.paths, Split: d.in.split, Sample: d.in.sample, Record: recordOf(d.in),
				Text: d.in.form == lines, TextOnly: d.in.form == lines && !d.in.anyBytes,
				Unordered: d.relies == onContent && d.in.sample == 0,
			},
			form: d.in.form, record: d.in.record, bytes: d.in.bytes,
		}
	}
	if len(d.from) == 1 && len(d.steps) > 0 {
		if p, ok := c.reopen(d.from[0].text, d.steps[0].verb); ok {
			return p
		}
	}
	p := pipe{spec: api.StageSpec{From: texts(d.from)}, tabs: true}
	var tables []table.Schema
	for i, ref := range d.from {
		one := c.compiled[ref.text]
		switch {
		case one.form == fixed || one.form == whole:
			c.r.fail(ref.node, "the stage %s produces %s", ref.text, one.describe())
		case i > 0 && one.form != p.form:
			c.r.fail(ref.node, "the stage %s produces other records than %s: %s", ref.text, d.from[0].text, one.describe())
		}
		p.form = one.form
		p.tabs = p.tabs && one.tabs
		p.broken = p.broken || one.broken
		p.escaped = p.escaped || one.hasEscapes()
		tables = append(tables, one.columns)
	}
	if p.form == fixed || p.form == whole {
		p.form = lines // the error has been reported
	}
	if tables != nil {
		p.concatenate(tables)
	}
	return p
}

// concatenate sets the columns of a pipe that reads the given tables. It converts their values to
// the types of the result, so that equal values have one spelling.
func (p *pipe) concatenate(tables []table.Schema) {
	p.columns = commonColumns(tables)
	args := ops.Select{Width: p.columns.Width()}
	for i, column := range p.columns.Read() {
		differs := func(t table.Schema) bool {
			return column.Type != table.Untyped && table.CommonType(t.Read()[i], column) != table.Untyped
		}
		args.Fields = append(args.Fields, i)
		if slices.ContainsFunc(tables, differs) {
			args.Casts = append(args.Casts, table.Cast{Column: column.Name, Field: i, Type: column.Type})
		}
	}
	if args.Casts != nil {
		p.by = "union"
		p.spec.Steps = []api.ProgramSpec{flow.Op("table-select", args)}
	}
}

func recordOf(in *input) int64 {
	if in.form == whole {
		return protocol.WholeFiles
	}
	return in.record
}

// reopen continues a stage that has no other reader, so that it writes the verb's shuffle itself
// instead of an intermediate result. It also lets the reader of a table's files apply where.
func (c *compiler) reopen(name string, v verb) (pipe, bool) {
	w, is := v.(wide)
	p := c.compiled[name]
	_, samples := v.(*sortVerb) // its first of two passes reads only a sample of input files
	_, filters := v.(*whereVerb)
	samplesFiles := samples && len(p.spec.Inputs) > 0
	readsOnce := is && (!w.twice() || samplesFiles)
	continues := readsOnce || filters && p.endsInScan()
	at := slices.IndexFunc(c.out, func(s api.StageSpec) bool { return s.Name == name })
	if !continues || c.readers[name] != 1 || at < 0 {
		return pipe{}, false
	}
	c.out = slices.Delete(c.out, at, at+1)
	return p, true
}

// source prepares p as the source of a wide verb. It names the stage if it does any work, and ends
// it if that work would otherwise run twice.
func (c *compiler) source(p *pipe, twice bool) {
	if p.spec.Name == "" && p.by != "" {
		p.spec.Name = c.label(p.by)
	}
	again := p.spec.Kind == protocol.ReduceStage || len(p.spec.Steps) > 0 && len(p.spec.Inputs) == 0
	if twice && again {
		c.cut(p)
	}
}

// cut ends the current stage, so that later steps read its result.
func (c *compiler) cut(p *pipe) {
	if p.spec.Name == "" || p.spec.Name == c.current.name { // the declared name is reserved for the last stage
		p.spec.Name = c.label(cmp.Or(p.by, "read"))
	}
	p.spec.Pairs = p.form == pairs
	c.emit(p.spec)
	*p = pipe{spec: api.StageSpec{From: []string{p.spec.Name}}, form: p.form, record: p.record, tabs: p.tabs, columns: p.columns, escaped: p.escaped}
}

// label generates a unique name for an intermediate stage.
func (c *compiler) label(verb string) string {
	switch verb { // package flow already uses these suffixes
	case "sample":
		verb = "sampled"
	case "count":
		verb = "counted"
	}
	name := c.current.name + "-" + verb
	for n := 2; c.taken[name] || c.named[name]; n++ {
		name = fmt.Sprintf("%s-%s-%d", c.current.name, verb, n)
	}
	c.taken[name] = true
	return name
}

// emit adds a finished stage to the job.
func (c *compiler) emit(s api.StageSpec) {
	_, done := c.compiled[s.Name]
	clash := c.named[s.Name] && !done && s.Name != c.current.name
	if clash || slices.ContainsFunc(c.out, func(o api.StageSpec) bool { return o.Name == s.Name }) {
		c.r.fail(c.current.node, "the stage %s needs an intermediate stage named %s, "+
			"but another stage has that name: rename one of the two", c.current.name, s.Name)
		return
	}
	c.out = append(c.out, s)
}

// take emits all stages but the last, with which the pipe continues.
func (c *compiler) take(p *pipe, stages []api.StageSpec) {
	for _, s := range stages[:len(stages)-1] {
		c.emit(s)
	}
	p.spec = stages[len(stages)-1]
}

// addProgram adds a program, and gives it the stage's side data.
func (c *compiler) addProgram(p *pipe, program api.ProgramSpec) {
	if len(c.current.beside) > 0 && p.alone {
		c.cut(p)
	}
	for _, b := range c.current.beside {
		if !slices.Contains(p.spec.Beside, b.text) {
			p.spec.Beside = append(p.spec.Beside, b.text)
		}
	}
	p.spec.Steps = append(p.spec.Steps, program)
}

// operation adds a built-in operation. It returns an error for invalid arguments.
func (c *compiler) operation(p *pipe, op api.ProgramSpec) error {
	if err := ops.Check(op.Func, []byte(op.Args)); err != nil {
		return err
	}
	p.spec.Steps = append(p.spec.Steps, op)
	return nil
}
