package jobfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/frontend/flow"
)

// joinVerb joins the stages in from.
type joinVerb struct {
	onLines
	how, absent string
	broadcast   bool
	partitions  int
	on          []alias // the key columns; a name is that on the left, if it differs
}

func readJoin(r *reader, n *yaml.Node, name string) verb {
	v := &joinVerb{partitions: r.parts}
	seen := r.verbFields(n, name,
		func(n *yaml.Node) { v.how = choose(r, n, "how", "inner", "left", "right", "outer") },
		func(n *yaml.Node) { v.absent, _ = r.text(n, "absent") },
		func(n *yaml.Node) { v.broadcast = r.flag(n, "broadcast") },
		func(n *yaml.Node) { v.partitions = r.partitions(n) },
		func(n *yaml.Node) { v.on = r.aliases(n, "on") })
	if v.on != nil && seen["absent"] != nil {
		r.fail(seen["absent"], "absent cannot be used with on, which leaves the columns of a missing row null")
	}
	if v.broadcast && (v.how == "right" || v.how == "outer") {
		r.fail(seen["how"], "with broadcast, how must be inner or left, not %s, because no task sees all of the first stage", v.how)
	}
	if v.broadcast && seen["partitions"] != nil {
		r.fail(seen["partitions"], "partitions has no effect with broadcast, which does not repartition the first stage")
	}
	return v
}

// stages rejects a join that is not the first step of a stage with from.
func (v *joinVerb) stages(*compiler, *pipe, string) ([]api.StageSpec, error) {
	return nil, errors.New("it must be the first step of a stage whose from: names two stages")
}

// joinStage compiles a stage that begins with a join.
func (c *compiler) joinStage(d *decl, v *joinVerb) {
	at := d.steps[0].node
	c.compiled[d.name] = pipe{broken: true} // until the stage is finished
	for _, ref := range d.from {
		if one := c.compiled[ref.text]; one.broken {
			return
		} else if one.form != lines {
			c.r.fail(ref.node, "join reads lines, but the stage %s produces %s", ref.text, one.describe())
			return
		}
	}
	plainInner := !v.broadcast && (v.how == "" || v.how == "inner")
	switch {
	case len(d.from) < 2:
		c.r.fail(at, "join: from: must name two or more stages")
		return
	case len(d.from) > 2 && !plainInner:
		c.r.fail(at, "join: %d stages can only be joined with how: inner, and without broadcast", len(d.from))
		return
	}
	var plan table.Join
	if v.on != nil {
		var err error
		if plan, err = v.plan(c, d.from); err != nil {
			c.r.fail(at, "join: %v", err)
			return
		}
	}
	p := pipe{by: "join", tabs: true, columns: plan.Schema, alone: v.broadcast}
	p.escaped = slices.ContainsFunc(d.from, func(ref item) bool { return c.compiled[ref.text].hasEscapes() })
	if v.broadcast {
		c.take(&p, v.lookup(c, d.from, plan))
	} else {
		c.take(&p, v.shuffle(c, d, plan))
	}
	c.finish(d, &p, d.steps[1:])
}

// shuffle returns the stages of a join that partitions all sides.
func (v *joinVerb) shuffle(c *compiler, d *decl, plan table.Join) []api.StageSpec {
	name := d.name
	if countWide(d.steps[1:]) > 0 {
		name = c.label("join")
	}
	var sides []api.StageSpec
	for _, ref := range d.from {
		side, ok := c.reopen(ref.text, v)
		if !ok {
			side.spec = fromStage(ref.text)
		}
		sides = append(sides, side.spec)
	}
	partitions := c.parts.hashed(d, v.partitions, d.steps[0].relies)
	if v.on != nil {
		return flow.JoinRows(name, sides, plan, v.how, partitions)
	}
	return flow.Join(name, sides, v.how, v.absent, partitions)
}

// lookup returns the stages of a join with a table that each task holds in memory.
func (v *joinVerb) lookup(c *compiler, from []item, plan table.Join) []api.StageSpec {
	if v.on == nil {
		return flow.Lookup("", fromStage(from[0].text), from[1].text, v.how, v.absent)
	}
	small := fromStage(from[1].text)
	small.Name = c.label("table")
	small.Width = -1
	return flow.LookupRows(fromStage(from[0].text), small, plan, v.how)
}

// usage returns the usage of one side of a join by columns, given that of its result.
func (v *joinVerb) usage(side int, right string, after usage) usage {
	names := v.keys(side)
	for _, name := range after.names { // a name that both sides have is qualified on the right
		if len(name) > len(right) && strings.EqualFold(name[:len(right)+1], right+".") {
			names = append(names, name[len(right)+1:])
		}
	}
	return after.with(names...)
}

// keys returns the key columns of one side.
func (v *joinVerb) keys(side int) (names []string) {
	for _, a := range v.on {
		if side == 0 {
			a.column = cmp.Or(a.name, a.column)
		}
		names = append(names, a.column)
	}
	return names
}

// plan resolves the columns of a join of the stages in from.
func (v *joinVerb) plan(c *compiler, from []item) (table.Join, error) {
	if len(from) != 2 {
		return table.Join{}, fmt.Errorf("on joins two stages, not %d: join the others in a later stage", len(from))
	}
	var inputs [2]table.JoinInput
	for i, ref := range from {
		if inputs[i] = (table.JoinInput{Name: ref.text, Schema: c.compiled[ref.text].columns, Keys: v.keys(i)}); inputs[i].Schema == nil {
			return table.Join{}, fmt.Errorf("%s: %w", ref.text, errNoNames)
		}
	}
	return table.PlanJoin(inputs, v.how)
}

// fromStage returns a stage that reads another.
func fromStage(name string) api.StageSpec { return api.StageSpec{From: []string{name}} }
