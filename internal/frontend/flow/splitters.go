package flow

import "github.com/meshnode/meshnode/api"

const (
	// SampleBytes is the size of the sample from which splitters are chosen if the input size is
	// unknown. SampleSplit is the part of it that one task reads.
	SampleBytes = 16 << 20
	SampleSplit = sampleSplit
)

// Pick returns the step that samples keys in each task of a sampling stage.
func Pick(partitions int) api.ProgramSpec {
	return Op("pick", pick{Max: picks * partitions, Format: "pairs"})
}

// Splitters returns the step that computes splitters from all sampled keys.
func Splitters(partitions int) api.ProgramSpec {
	return Op("splitters", splitters{Partitions: partitions, Format: "pairs"})
}
