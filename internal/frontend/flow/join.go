package flow

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/protocol"
)

// Side is one of the two inputs of a join.
type Side struct {
	Inputs []string
	Bytes  int64 // estimated size of the inputs
	Field  int   // the join field, counted from 1
	// Source, if set, is read instead of Inputs.
	Source *api.StageSpec
}

// Joining describes a join in the style of join(1).
type Joining struct {
	Name       string
	Sides      [2]Side
	Separator  string // one byte; empty for blanks
	How        string // inner, left, right or outer
	Partitions int
	Memory     int64  // as in Sorting
	Only       bool   // write only the unmatched lines that How selects
	Form       string // the output fields, such as 0,1.2,2.3; empty for all
	Empty      string // replaces an empty or missing field
	ops.JoinMode
}

// source returns a stage that reads one side.
func (j *Joining) source(side int) api.StageSpec {
	if s := j.Sides[side].Source; s != nil {
		return *s
	}
	return api.StageSpec{Inputs: j.Sides[side].Inputs, ZeroTerminated: j.Zero}
}

// keys returns the arguments of the joinkeys operation for one side.
func (j *Joining) keys(side int) ops.JoinKeys {
	return ops.JoinKeys{Field: j.Sides[side].Field, Separator: ops.RawString(j.Separator), JoinMode: j.JoinMode}
}

const (
	// A side is filtered if it has at least minFiltered bytes and is filterShare times larger than
	// the other side.
	minFiltered = 64 << 20
	filterShare = 8
	// keyBytes is the assumed number of input bytes per distinct key.
	keyBytes = 16
	// maxFilterKeys bounds the capacity of a filter. With more keys, it has more false positives.
	maxFilterKeys = 16 << 20
)

// unpaired reports whether the unmatched lines of a side produce rows.
func (j *Joining) unpaired(side int) bool {
	return j.How == "outer" || j.How == []string{"left", "right"}[side]
}

// filter returns the stages that build a Bloom filter of the other side's keys. The tasks that read
// this side use it to drop unmatched lines before the shuffle. It returns nil if those lines are
// wanted or filtering would not pay.
func (j *Joining) filter(side int) []api.StageSpec {
	this, other := j.Sides[side], j.Sides[1-side]
	if j.unpaired(side) || this.Bytes < minFiltered || other.Bytes > this.Bytes/filterShare {
		return nil
	}
	keys := j.source(1 - side)
	keys.Split = splitFor(other.Bytes)
	keys.Steps = append(slices.Clip(keys.Steps), Op("joinkeys", j.keys(1-side)))
	args := map[string]any{"kind": "bloom", "format": record.Pairs, "capacity": min(max(other.Bytes/keyBytes, 1<<10), maxFilterKeys)}
	return Sketch(fmt.Sprintf("%s-keys%d", j.Name, 2-side), keys, args, false, nil)
}

// JoinLines returns the stages that join two unsorted inputs. The output equals that of join(1) on
// the inputs after a stable sort by their join fields.
func JoinLines(j Joining) []api.StageSpec {
	var filters, samples, mapStages []api.StageSpec
	for i, side := range j.Sides {
		s := Sorting{
			Name: fmt.Sprintf("%s-side%d", j.Name, i+1), Source: j.source(i), Bytes: side.Bytes, Memory: j.Memory / 2,
			Partitions: max(1, j.Partitions), Together: true, Keys: []api.ProgramSpec{Op("joinkeys", j.keys(i))},
		}
		if filter := j.filter(i); filter != nil {
			filters = append(filters, filter...)
			s.Source.Beside = []string{filter[len(filter)-1].Name}
			s.Keys = append(s.Keys, Op("sketch-filter", ops.SketchFilter{Format: record.Pairs, KeepEmpty: j.Header}))
		}
		stages := Sort(s) // the join replaces the splitter and reduce stages
		mapStages = append(mapStages, stages[len(stages)-2])
		if j.Partitions > 1 {
			samples = append(samples, stages[0])
		}
	}
	last := reduceSide(j.Name, mapStages, Op("join", j.rows()))
	if len(samples) == 0 {
		return slices.Concat(filters, mapStages, []api.StageSpec{last})
	}
	splitters := divide(j.Name, j.Partitions, samples[0].Name, samples[1].Name)
	for i := range mapStages {
		last := len(mapStages[i].Beside) - 1 // replace the splitters that Sort added
		mapStages[i].Beside, mapStages[i].By = append(mapStages[i].Beside[:last:last], splitters.Name), protocol.ByRange
	}
	return slices.Concat(filters, samples, []api.StageSpec{splitters}, mapStages, []api.StageSpec{last})
}

// Table returns the side that BroadcastLines sends to all tasks. It is the smaller side, unless
// that side's unmatched lines are wanted, which no single task could determine.
func (j *Joining) Table() int {
	if j.unpaired(1) || !j.unpaired(0) && j.Sides[0].Bytes < j.Sides[1].Bytes {
		return 0
	}
	return 1
}

// BroadcastLines returns stages that produce the rows of JoinLines without a shuffle. Each task
// holds the whole Table side, and the rows keep the order of the other side. Outer joins are not
// supported.
func BroadcastLines(j Joining) []api.StageSpec {
	keyed := func(suffix string, side int, keys ops.JoinKeys) api.StageSpec {
		return read(j.source(side), j.Name, suffix, Op("joinkeys", keys))
	}
	small, large := j.Table(), 1-j.Table()
	stages := []api.StageSpec{keyed("-table", small, j.keys(small))}
	if j.Header {
		keys := j.keys(large)
		keys.OnlyHeader = true
		stages = append(stages, keyed("-header", large, keys))
	}
	last := keyed("", large, j.keys(large))
	for i := range stages {
		stages[i].Pairs = true
		last.Beside = append(last.Beside, stages[i].Name)
	}
	lookup := ops.JoinLookup{Beside: small + 1, Unpaired: j.unpaired(large), RowForm: j.format()}
	return Then(append(stages, last), Op("joinlookup", lookup))
}

func (j *Joining) format() ops.RowForm {
	return ops.RowForm{
		Only: j.Only, Empty: ops.RawString(j.Empty), Form: j.Form, JoinMode: j.JoinMode,
		Fields: []int{j.Sides[0].Field, j.Sides[1].Field}, Separator: ops.RawString(j.Separator),
	}
}

// rows returns the arguments of the join operation.
func (j *Joining) rows() ops.Join {
	args := ops.Join{How: j.How, Rows: true, Only: j.Only}
	if j.Form != "" || j.Empty != "" || j.JoinMode != (ops.JoinMode{}) {
		args.RowForm = j.format()
	}
	return args
}
