package flow

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/protocol"
)

// Top returns the first n lines in the order of the sort(1) options. Each task selects its own
// first n, and a tree merges them. It returns the errors of sortkey.Parse.
func Top(name string, source api.StageSpec, options []string, n int64) ([]api.StageSpec, error) {
	order, err := sortkey.Parse(options)
	if err != nil {
		return nil, err
	}
	mapStage := pairSide(source, name, 1, Op("keys", ops.Keys{Options: options, Bare: true}))
	if order.Unique() { // the first n records could all be duplicates
		return combine(name, mapStage, distinctPairs, headPairs(n), bareValues), nil
	}
	return combine(name, mapStage, headPairs(n), bareValues), nil
}

// Head returns the first n lines in input order.
func Head(name string, source api.StageSpec, n int64) []api.StageSpec {
	head := Op("head", ops.Head{N: n})
	source.By = protocol.ByTurns
	return shuffle(name, mapSide(source, name, 1, head), head)
}
