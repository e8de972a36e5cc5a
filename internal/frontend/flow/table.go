package flow

import (
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/protocol"
)

// The functions of this file build stages whose lines are the rows of package table.

// ReadParquet returns a stage that reads the inputs of source as Parquet. With complete, it is an
// error if a file has other columns.
func ReadParquet(source api.StageSpec, columns table.Schema, complete bool) api.StageSpec {
	source.Text, source.TextOnly, source.SkipHidden = false, false, true
	source.Steps = []api.ProgramSpec{Op(ops.ParquetOp, ops.ParquetScan{Columns: columns.Read().Names(), Complete: complete})}
	return source
}

// SortRows returns the stages of a stable sort of rows. With unique, it keeps the first row of each
// key. It sets s.Keys and s.Values itself.
func SortRows(s Sorting, keys ops.RowKeys, unique bool) []api.StageSpec {
	s.Values = []api.ProgramSpec{rowValues}
	if unique {
		keys.By = table.Exact(keys.By)
		s.Values = slices.Insert(s.Values, 0, distinctPairs)
		s.Together = true
	}
	s.Keys = []api.ProgramSpec{Op("table-keys", keys)}
	return Sort(s)
}

// TopRows returns the first n rows in the order of keys.
func TopRows(name string, source api.StageSpec, keys ops.RowKeys, n int64) []api.StageSpec {
	return combine(name, pairSide(source, name, 1, Op("table-keys", keys)), headPairs(n), rowValues)
}

// DistinctRows keeps the first row of each key.
func DistinctRows(name string, source api.StageSpec, keys ops.RowKeys, partitions int) []api.StageSpec {
	keys.By = table.Exact(keys.By)
	return combine(name, pairSide(source, name, partitions, Op("table-keys", keys)), distinctPairs, rowValues)
}

// Aggregate writes one row for each key. Each task sends one partial result per key.
func Aggregate(name string, source api.StageSpec, g table.Grouping, partitions int) []api.StageSpec {
	if len(g.By) == 0 {
		partitions = 1 // each partition would write a row
	}
	group := Op("table-group", g)
	group.Keys = ops.KeyNames(g.Keys)
	mapStage := mapSide(source, name, partitions, group)
	mapStage.Combine = new(Op("table-merge", ops.MergeGroups{Grouping: g}))
	return shuffle(name, mapStage, Op("table-merge", ops.MergeGroups{Grouping: g, Final: true}))
}

// JoinRows joins two tables through a hash shuffle.
func JoinRows(name string, sources []api.StageSpec, j table.Join, how string, partitions int) []api.StageSpec {
	sources = slices.Clone(sources)
	for i := range sources {
		sources[i] = packRows(sources[i], j.Sides[i])
	}
	return unpackRows(Join(name, sources, how, "", partitions), j)
}

// LookupRows joins source with all rows of small, which must be named and which each task holds in
// memory. The last stage is unnamed.
func LookupRows(source, small api.StageSpec, j table.Join, how string) []api.StageSpec {
	lookup := Lookup("", packRows(source, j.Sides[0]), small.Name, how, "")
	return unpackRows(append([]api.StageSpec{packRows(small, j.Sides[1])}, lookup...), j)
}

// JoinTables is like JoinLines, or with broadcast like BroadcastLines, for sides whose Source writes
// rows. It sets the options that describe lines itself.
func JoinTables(j Joining, plan table.Join, broadcast bool) []api.StageSpec {
	j.Separator, j.Form, j.Empty, j.Header = "\t", "0,1.2,2.2", "", false
	for i := range j.Sides {
		packed := packRows(*j.Sides[i].Source, plan.Sides[i])
		j.Sides[i].Source, j.Sides[i].Field = &packed, 1
	}
	if broadcast {
		return unpackRows(BroadcastLines(j), plan)
	}
	return unpackRows(JoinLines(j), plan)
}

func packRows(source api.StageSpec, side table.JoinSide) api.StageSpec {
	pack := Op("table-pack", side)
	pack.Keys = ops.KeyNames(side.Doubted)
	source.Steps = append(slices.Clip(source.Steps), pack)
	return source
}

func unpackRows(stages []api.StageSpec, j table.Join) []api.StageSpec {
	return Then(stages, Op("table-unpack", j.Result))
}

// Then appends steps to the last stage.
func Then(stages []api.StageSpec, steps ...api.ProgramSpec) []api.StageSpec {
	last := &stages[len(stages)-1]
	last.Steps = slices.Concat(last.Steps, steps)
	return stages
}

// ReadsRows reports whether a step reads files into rows.
func ReadsRows(p api.ProgramSpec) bool {
	return p.Kind == protocol.Builtin && (p.Func == ops.ParquetOp || p.Func == "table-csv")
}
