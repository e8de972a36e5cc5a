package flow

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/record"
)

const (
	// SampleBytes is the size of the sample from which splitters are chosen if the input size is
	// unknown. SampleSplit is the part of it that one task reads.
	SampleBytes = 16 << 20
	SampleSplit = sampleSplit
)

// Pick returns the step that samples keys in each task of a sampling stage.
func Pick(partitions int) api.ProgramSpec { return pick(picks * partitions) }

func pick(most int) api.ProgramSpec { return Op("pick", ops.Pick{Max: most, Format: record.Pairs}) }

// Splitters returns the step that computes splitters from all sampled keys.
func Splitters(partitions int) api.ProgramSpec {
	return Op("splitters", ops.Splitters{Partitions: partitions, Format: record.Pairs})
}

// divide returns the stage that computes the splitters of the sort with the given name.
func divide(name string, partitions int, samples ...string) api.StageSpec {
	steps := []api.ProgramSpec{Splitters(partitions)}
	return api.StageSpec{Name: name + "-splitters", From: samples, Width: -1, Pairs: true, Steps: steps}
}
