package flow

import (
	"cmp"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/protocol"
)

// The functions of this package take their source as a stage with Inputs or From, and optionally
// some initial steps. A named source keeps its name; otherwise its name is derived from the
// result's. The returned stages are in dependency order. The last one produces the result, which
// consists of lines unless stated otherwise.

// read returns source with steps appended. An unnamed source is named name+suffix.
func read(source api.StageSpec, name, suffix string, steps ...api.ProgramSpec) api.StageSpec {
	source.Name = cmp.Or(source.Name, name+suffix)
	source.Steps = slices.Concat(source.Steps, steps)
	return source
}

// mapSide is like read, but also hash-partitions the output.
func mapSide(source api.StageSpec, name string, partitions int, steps ...api.ProgramSpec) api.StageSpec {
	s := read(source, name, "-split", steps...)
	s.Partitions = max(1, partitions)
	return s
}

// reduceSide returns the stage that reads the partitions of other stages.
func reduceSide(name string, from []api.StageSpec, steps ...api.ProgramSpec) api.StageSpec {
	s := api.StageSpec{Name: name, Kind: protocol.ReduceStage, Steps: steps}
	for i := range from {
		s.From = append(s.From, from[i].Name)
	}
	return s
}

// shuffle returns mapStage and the stage that runs steps on each of its partitions.
func shuffle(name string, mapStage api.StageSpec, steps ...api.ProgramSpec) []api.StageSpec {
	return []api.StageSpec{mapStage, reduceSide(name, []api.StageSpec{mapStage}, steps...)}
}

// combine is like shuffle, but also runs the first step as the combiner.
func combine(name string, mapStage api.StageSpec, first api.ProgramSpec, rest ...api.ProgramSpec) []api.StageSpec {
	mapStage.Combine = &first
	return Then(shuffle(name, mapStage, first), rest...)
}

// pairSide is like mapSide, for a step that converts lines to pairs.
func pairSide(source api.StageSpec, name string, partitions int, keys api.ProgramSpec) api.StageSpec {
	source.Pairs = true
	return mapSide(source, name, partitions, keys)
}

// none is the arguments of an operation that has none.
type none struct{}

// Steps that read pairs.
var (
	distinctPairs = Op("distinct", ops.Distinct{Format: record.Pairs})
	bareValues    = Op("values", ops.Values{Bare: true})
	rowValues     = Op("values", ops.Values{})
)

func headPairs(n int64) api.ProgramSpec { return Op("head", ops.Head{N: n, Format: record.Pairs}) }
