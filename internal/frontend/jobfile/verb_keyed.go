package jobfile

import (
	"errors"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/internal/exec/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// onLines is what most verbs are that make stages of their own.
type onLines struct{}

func (onLines) takes() []form { return []form{lines} }
func (onLines) twice() bool   { return false }

// reduces is a program over the sorted lines of each partition.
type reduces struct {
	onLines
	flow.Reducing
}

func readReduce(r *reader, n *yaml.Node, name string) verb {
	v := &reduces{}
	v.Partitions = r.parts
	var key, order []string
	separator := ""
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.Program = r.program(n, name) },
		func(n *yaml.Node) { v.Combine = r.combiner(n) },
		func(n *yaml.Node) { v.Partitions = r.partitions(n) },
		func(n *yaml.Node) { key = r.order(n, "key") },
		func(n *yaml.Node) { order = r.order(n, "order") },
		func(n *yaml.Node) { separator = r.separator(n) })
	if !r.needs(n, seen, name, "program", "reduce: sum.go") || seen["key"] == nil && seen["order"] == nil {
		if at := seen["separator"]; at != nil {
			r.fail(at, "separator parts the fields that key and order count, and there is neither")
		}
		return v
	}
	if at := seen["combine"]; at != nil {
		r.fail(at, "combine shrinks lines of one key, and is not for those of key: or order:; leave one of the two out")
	}
	v.Options, v.Keys = flow.KeyThen(order), 1
	switch {
	case key != nil:
		v.Options = slices.Concat(separatedBy(separator), key, order)
		k, err := sortkey.Parse(key)
		if err != nil {
			return v // it was said
		}
		if v.Keys = k.Len(); v.Keys == 0 {
			r.fail(seen["key"], "key names no fields, as in key: -k1,1")
		}
	case separator != "":
		r.fail(seen["separator"], "separator is for fields that key: names; without it the key is what stands before the first TAB")
	}
	r.sortable(seen["order"], v.Options)
	return v
}

func (r *reader) combiner(n *yaml.Node) *node.ProgramSpec {
	p := r.program(n, "combine")
	return &p
}

// order reads options of sort(1), which must hold by themselves.
func (r *reader) order(n *yaml.Node, what string) []string {
	options := r.options(n, what)
	if _, err := sortkey.Parse(options); err != nil {
		r.fail(n, "%s: %v", what, err)
	}
	return options
}

// sortable holds that options go together.
func (r *reader) sortable(n *yaml.Node, options []string) {
	if _, err := sortkey.Parse(options); err != nil && n != nil {
		r.fail(n, "together with what else there is: %v", err)
	}
}

// separator reads the byte between fields.
func (r *reader) separator(n *yaml.Node) string {
	text, ok := r.text(n, "separator")
	if ok && len(text) != 1 {
		r.fail(n, "separator is one byte, as in separator: \",\" or \"\\t\", not %q", text)
		return ""
	}
	return text
}

func separatedBy(separator string) []string {
	if separator == "" {
		return nil
	}
	return []string{"-t", separator}
}

func (v *reduces) lay(c *compiler, p *pipe, name string) error {
	reducing := v.Reducing
	reducing.Options = p.sortOptions(v.Options)
	stages := flow.Reduce(name, p.spec, reducing)
	last := &stages[len(stages)-1]
	for _, b := range c.of.beside {
		last.Beside = append(last.Beside, b.text)
	}
	c.take(p, stages, lines)
	return nil
}

// readAggregate reads a reduce to one value.
func readAggregate(r *reader, n *yaml.Node, name string) verb {
	v := &reduces{}
	v.Partitions = 1
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.Program = r.program(n, name) },
		func(n *yaml.Node) { v.Combine = r.combiner(n) })
	if r.needs(n, seen, name, "program", "aggregate: max.go") && v.Combine == nil {
		v.Combine = &v.Program // what it gives it can read
	}
	return v
}

// groups is a line for all of a key.
type groups struct {
	onLines
	flow.Grouping
}

func readGroup(r *reader, n *yaml.Node, name string) verb {
	v := &groups{}
	v.Partitions = r.parts
	seen := r.verbFields(n, name,
		func(n *yaml.Node) {
			if text, ok := r.text(n, "separator"); ok {
				v.Separator = &text
			}
		},
		func(n *yaml.Node) { v.Order = r.order(n, "order") },
		func(n *yaml.Node) { v.Lossy = r.flag(n, "lossy") },
		func(n *yaml.Node) { v.Partitions = r.partitions(n) })
	r.sortable(seen["order"], flow.KeyThen(v.Order))
	if v.Separator != nil && v.Lossy {
		r.fail(seen["lossy"], "lossy is for JSON, which a separator replaces")
	}
	return v
}

func (v *groups) lay(c *compiler, p *pipe, name string) error {
	c.take(p, flow.Group(name, p.spec, v.Grouping), lines)
	return nil
}

// joins is a join of the stages that are read.
type joins struct {
	onLines
	how, absent string
	broadcast   bool
	partitions  int
}

func readJoin(r *reader, n *yaml.Node, name string) verb {
	v := &joins{partitions: r.parts}
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.how = choose(r, n, "how", "inner", "left", "right", "outer") },
		func(n *yaml.Node) { v.absent, _ = r.text(n, "absent") },
		func(n *yaml.Node) { v.broadcast = r.flag(n, "broadcast") },
		func(n *yaml.Node) { v.partitions = r.partitions(n) })
	if v.broadcast && (v.how == "right" || v.how == "outer") {
		r.fail(seen["how"], "no task sees all of the first stage when the second is broadcast, so how is inner or left, not %s", v.how)
	}
	if v.broadcast && seen["partitions"] != nil {
		r.fail(seen["partitions"], "partitions has no effect with broadcast: the first stage stays as it is divided")
	}
	return v
}

// lay refuses a join that is not the first of its steps.
func (v *joins) lay(*compiler, *pipe, string) error {
	return errors.New("it reads two stages side by side: name them in from:, and let it be the first of the steps")
}

// joined lays out a stage that begins with a join.
func (c *compiler) joined(d *decl, v *joins) {
	at := d.steps[0].node
	for _, ref := range d.from {
		if one := c.made[ref.text]; one.form != lines {
			c.r.fail(ref.node, "join reads lines, and the stage %s gives %s", ref.text, one.describe())
			return
		}
	}
	switch {
	case len(d.from) < 2:
		c.r.fail(at, "join: it reads two stages or more: name them in from:")
		return
	case len(d.from) > 2 && v.broadcast, len(d.from) > 2 && v.how != "" && v.how != "inner":
		c.r.fail(at, "join: %d stages can only be joined with how: inner, and without broadcast", len(d.from))
		return
	case v.broadcast:
		c.broadcast(d, v)
		return
	}
	var p pipe
	name := d.name
	if slices.ContainsFunc(d.steps[1:], func(s step) bool { _, is := s.verb.(wide); return is }) {
		name = c.label("join")
	}
	var sides []node.StageSpec
	for _, ref := range d.from {
		side, ok := c.reopen(ref.text, v)
		if !ok {
			side.spec = node.StageSpec{From: []string{ref.text}}
		}
		sides = append(sides, side.spec)
	}
	stages := flow.Join(name, sides, v.how, v.absent, v.partitions)
	for _, s := range stages[:len(stages)-1] {
		c.emit(s)
	}
	p.spec, p.by, p.tabs = stages[len(stages)-1], "join", true
	c.finish(d, &p, d.steps[1:])
}

// broadcast joins by a table that each task holds.
func (c *compiler) broadcast(d *decl, v *joins) {
	p := pipe{spec: node.StageSpec{From: []string{d.from[0].text}}, by: "join", alone: true, tabs: true}
	p.spec = flow.Lookup("", p.spec, d.from[1].text, v.how, v.absent)[0]
	c.finish(d, &p, d.steps[1:])
}

// distincts leaves one of equal lines.
type distincts struct {
	onLines
	by         []string
	partitions int
}

func readDistinct(r *reader, n *yaml.Node, name string) verb {
	v := &distincts{partitions: r.parts}
	separator := ""
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.by = r.order(n, "by") },
		func(n *yaml.Node) { separator = r.separator(n) },
		func(n *yaml.Node) { v.partitions = r.partitions(n) })
	if v.by != nil {
		v.by = slices.Concat(separatedBy(separator), v.by)
		r.sortable(seen["by"], v.by)
	} else if at := seen["separator"]; at != nil {
		r.fail(at, "separator parts the fields that by: counts, and there is no by:")
	}
	return v
}

func (v *distincts) lay(c *compiler, p *pipe, name string) error {
	c.take(p, flow.Distinct(name, p.spec, p.sortOptions(v.by), v.partitions), lines)
	return nil
}

// repartitions deals lines out anew.
type repartitions struct {
	onLines
	partitions int
	byKey      bool
}

func readRepartition(r *reader, n *yaml.Node, name string) verb {
	v := &repartitions{}
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.partitions = r.partitions(n) },
		func(n *yaml.Node) { v.byKey = r.flag(n, "by_key") })
	r.needs(n, seen, name, "partitions", "repartition: 8")
	return v
}

func (v *repartitions) lay(c *compiler, p *pipe, name string) error {
	c.take(p, flow.Repartition(name, p.spec, v.partitions, v.byKey), lines)
	return nil
}

// coalesces joins parts that lie next to each other.
type coalesces struct{ parts int }

func readCoalesce(r *reader, n *yaml.Node, name string) verb {
	v := &coalesces{}
	seen := r.verbFields(n, name, func(n *yaml.Node) { v.parts = int(r.number(n, "parts", 1, protocol.MaxTasks)) })
	r.needs(n, seen, name, "parts", "coalesce: 4")
	return v
}

func (*coalesces) takes() []form { return []form{lines} }

func (v *coalesces) lay(c *compiler, p *pipe, _ string) error {
	if s := &p.spec; len(s.Steps) > 0 || len(s.Inputs) > 0 || s.Kind == protocol.ReduceStage || s.Width != 0 {
		c.cut(p)
	}
	p.spec.Width, p.by = -v.parts, "coalesce"
	return nil
}

// unions is what from: of several stages means anyway.
type unions struct{}

func readUnion(r *reader, n *yaml.Node, name string) verb {
	r.verbFields(n, name, nil)
	return unions{}
}

func (unions) takes() []form { return []form{lines, pairs} }

func (unions) lay(c *compiler, p *pipe, _ string) error {
	if len(c.of.from) < 2 {
		return errors.New("it joins the lines of stages, two or more, that from: names")
	}
	return nil
}
