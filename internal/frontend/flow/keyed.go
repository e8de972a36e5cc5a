package flow

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/protocol"
)

// Reducing describes a reduce.
type Reducing struct {
	Program    api.ProgramSpec
	Combine    *api.ProgramSpec
	Partitions int
	// Options holds sort(1) options for a secondary sort. Records are then grouped by the first
	// Keys -k options instead of by the text before the first tab, and each group is sorted by all
	// options. Combine is not used in that case.
	Options []string
	Keys    int
}

// Reduce runs a program on the sorted lines of each partition.
func Reduce(name string, source api.StageSpec, r Reducing) []api.StageSpec {
	if len(r.Options) == 0 {
		mapStage := mapSide(source, name, r.Partitions)
		mapStage.Combine = r.Combine
		return shuffle(name, mapStage, r.Program)
	}
	keys := Op("keys", ops.Keys{Options: r.Options, Partition: r.Keys, Bare: true})
	return shuffle(name, pairSide(source, name, r.Partitions, keys), bareValues, r.Program)
}

// Grouping describes a group operation. The values of a key are joined by Separator, or form a JSON
// array if it is nil. Lossy replaces invalid UTF-8 in JSON with U+FFFD. Values keep their input
// order unless Order holds sort(1) options, which refer to tab-separated fields.
type Grouping struct {
	Separator  *string
	Lossy      bool
	Order      []string
	Partitions int
}

// Group writes one line for each key.
func Group(name string, source api.StageSpec, g Grouping) []api.StageSpec {
	r := Reducing{Program: Op("group", ops.Group{Separator: g.Separator, Lossy: g.Lossy}), Partitions: g.Partitions}
	if len(g.Order) > 0 {
		r.Options = KeyThen(g.Order)
		r.Keys = 1
	}
	return Reduce(name, source, r)
}

// KeyThen returns sort(1) options that sort by the text before the first tab, and then by order.
func KeyThen(order []string) []string {
	return append([]string{"-t", "\t", "-k1,1"}, order...)
}

// Distinct removes duplicate lines. With sort(1) options, it keeps the first line of each key.
func Distinct(name string, source api.StageSpec, options []string, partitions int) []api.StageSpec {
	if len(options) > 0 {
		options = slices.Concat(options, []string{"-u"})
	}
	keys := Op("keys", ops.Keys{Options: options, Bare: true})
	return combine(name, pairSide(source, name, partitions, keys), distinctPairs, bareValues)
}

// Join joins the lines of two sources by key. An inner join may have more sources.
func Join(name string, sources []api.StageSpec, how, absent string, partitions int) []api.StageSpec {
	var out []api.StageSpec
	for i, source := range sources {
		source.Name = cmp.Or(source.Name, fmt.Sprintf("%s-side%d", name, i+1))
		out = append(out, mapSide(source, name, partitions))
	}
	// Without the options for rows, join has the arguments of lookup.
	return append(out, reduceSide(name, out, Op("join", ops.Lookup{How: how, Absent: absent})))
}

// Lookup joins source with the output of the stage table, which each task holds in memory. It needs
// no shuffle and no sorting.
func Lookup(name string, source api.StageSpec, table, how, absent string) []api.StageSpec {
	s := read(source, name, "", Op("lookup", ops.Lookup{How: how, Absent: absent}))
	s.Name, s.Beside = name, []string{table}
	return []api.StageSpec{s}
}

// Repartition redistributes lines, either round-robin for even partitions, or by key and sorted.
func Repartition(name string, source api.StageSpec, partitions int, byKey bool) []api.StageSpec {
	mapStage := mapSide(source, name, partitions)
	if !byKey {
		mapStage.By = protocol.ByTurns
	}
	return shuffle(name, mapStage)
}
