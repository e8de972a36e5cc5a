package flow

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/protocol"
)

// Count writes the number of lines. Each task counts its own, and a tree adds up the counts.
func Count(name string, source api.StageSpec) []api.StageSpec {
	return Total(name, read(source, name, "-count", Op("count", none{})))
}

// Total adds up lines that each hold one number, and writes the sum as one line.
func Total(name string, source api.StageSpec) []api.StageSpec {
	total := Op("total", none{})
	return combine(name, mapSide(source, name, 1, total), total)
}

// Sum adds up lines of a key, a tab and a number, and writes one line for each key.
func Sum(name string, source api.StageSpec, partitions int) []api.StageSpec {
	return combine(name, mapSide(source, name, partitions), Op("sum", none{}))
}

// Sketch builds a sketch of the keys of lines, with args for the sketch operation. Each task builds
// its own, and a tree merges them. If estimated is set, the result is the estimate for the keys in
// of, or the number of distinct keys. Otherwise it is the sketch, as one pair.
func Sketch(name string, source api.StageSpec, args any, estimated bool, of []string) []api.StageSpec {
	stages := combine(name, pairSide(source, name, 1, Op("sketch", args)), Op("sketch-merge", none{}))
	if last := &stages[1]; estimated {
		last.Steps = []api.ProgramSpec{Op("sketch-estimate", ops.SketchEstimate{Keys: of})}
	} else {
		last.Pairs = true
	}
	return stages
}

// Number prefixes each line with its position, counted from first, and a tab. It reads source
// twice, so the steps of source must be cheap and deterministic.
func Number(name string, source api.StageSpec, first int64) []api.StageSpec {
	source.Name = ""
	counts := read(source, name, "-counts", Op("count", none{}))
	last := read(source, name, "", Op("number", ops.Number{From: first}))
	last.Beside = []string{counts.Name}
	return []api.StageSpec{counts, last}
}

// headerLines is how many lines of CSV are searched for the header, after the skipped ones. Blank
// rows may precede the header, and its names may contain newlines.
const headerLines = 256

// Header returns a stage that holds the first lines of CSV input. The csv operation reads the
// column names from it as side data. Skip is the number of lines that precede the header.
func Header(name string, source api.StageSpec, skip int64) api.StageSpec {
	first := api.StageSpec{Name: name, Inputs: source.Inputs, From: source.From, Kind: source.Kind, Text: source.Text}
	first.Steps = []api.ProgramSpec{Op("head", ops.Head{N: skip + headerLines})}
	if len(first.Inputs) > 0 {
		first.Sample, first.Split = 1, minSample
	} else {
		first.Kind, first.Width = protocol.MapStage, -1
	}
	return first
}
