package flow

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/dataflow/sortkey"
	"github.com/meshnode/meshnode/protocol"
)

// Top returns the first n lines in the order of the sort(1) options. Each task selects its own
// first n, and a tree merges them. It returns the errors of sortkey.Parse.
func Top(name string, source api.StageSpec, options []string, n int64) ([]api.StageSpec, error) {
	order, err := sortkey.Parse(options)
	if err != nil {
		return nil, err
	}
	mapStage := mapSide(source, name, 1, Op("keys", lineKeys{Options: options, Bare: true}))
	mapStage.Pairs, mapStage.Combine = true, op("head", head{N: n, Format: pairs})
	steps := []api.ProgramSpec{Op("head", head{N: n, Format: pairs}), Op("values", values{Bare: true})}
	if order.Unique() { // the first n records could all be duplicates
		mapStage.Combine = op("distinct", framed{pairs})
		steps = append([]api.ProgramSpec{Op("distinct", framed{pairs})}, steps...)
	}
	return []api.StageSpec{mapStage, reduceSide(name, []api.StageSpec{mapStage}, steps...)}, nil
}

// Head returns the first n lines in input order.
func Head(name string, source api.StageSpec, n int64) []api.StageSpec {
	mapStage := mapSide(source, name, 1, Op("head", head{N: n}))
	mapStage.By = protocol.ByTurns
	return []api.StageSpec{mapStage, reduceSide(name, []api.StageSpec{mapStage}, Op("head", head{N: n}))}
}
