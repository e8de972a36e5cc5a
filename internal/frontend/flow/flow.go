package flow

import (
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/dataflow/ops"
	"github.com/meshnode/meshnode/protocol"
)

// The functions of this package take their source as a stage with Inputs or From, and optionally
// some initial steps. A named source keeps its name; otherwise its name is derived from the
// result's. The returned stages are in dependency order. The last one produces the result, which
// consists of lines unless stated otherwise.

// read returns source with steps appended. An unnamed source is named name+suffix.
func read(source api.StageSpec, name, suffix string, steps ...api.ProgramSpec) api.StageSpec {
	if source.Name == "" {
		source.Name = name + suffix
	}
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

// pairs is the format argument for length-prefixed records; see package ops.
const pairs = "pairs"

// Arguments of the operations in package ops.
type (
	none struct{}
	keys struct {
		Options   ops.RawStrings `json:"options"`
		Partition int            `json:"partition"`
		Bare      bool           `json:"bare"`
	}
	head struct {
		N      int64  `json:"n"`
		Format string `json:"format,omitempty"`
	}
	join struct {
		How    string `json:"how"`
		Absent string `json:"absent"`
	}
	group struct {
		Separator *string `json:"separator"`
		Lossy     bool    `json:"lossy"`
	}
	number struct {
		From int64 `json:"from"`
	}
	estimate struct {
		Keys []string `json:"keys"`
	}
)

// op returns an operation as a pointer, for use as a combiner.
func op(name string, args any) *api.ProgramSpec {
	p := Op(name, args)
	return &p
}
