package flow

import "github.com/meshnode/meshnode/node"

const (
	// SampleBytes is what is read of inputs whose size is not known to choose
	// splitters by, and SampleSplit how much of that one task reads.
	SampleBytes = 16 << 20
	SampleSplit = sampleSplit
)

// Pick is the step that picks keys of the pairs that a task of a sample gives, to
// divide all by into so many partitions.
func Pick(partitions int) node.ProgramSpec {
	return Op("pick", pick{Max: picks * partitions, Format: "pairs"})
}

// Splitters is the step that makes splitters of all that was picked.
func Splitters(partitions int) node.ProgramSpec {
	return Op("splitters", splitters{Partitions: partitions, Format: "pairs"})
}
