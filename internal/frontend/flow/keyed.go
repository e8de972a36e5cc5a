package flow

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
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
		return []api.StageSpec{mapStage, reduceSide(name, []api.StageSpec{mapStage}, r.Program)}
	}
	mapStage := secondarySort(source, name, r.Partitions, r.Options, r.Keys)
	return []api.StageSpec{mapStage, reduceSide(name, []api.StageSpec{mapStage}, Op("values", values{Bare: true}), r.Program)}
}

// secondarySort is like mapSide, but groups records by the first -k options and sorts them by all.
func secondarySort(source api.StageSpec, name string, partitions int, options []string, first int) api.StageSpec {
	mapStage := mapSide(source, name, partitions, Op("keys", keys{Options: options, Partition: first, Bare: true}))
	mapStage.Pairs = true
	return mapStage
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
	gather := Op("group", group{g.Separator, g.Lossy})
	if len(g.Order) == 0 {
		mapStage := mapSide(source, name, g.Partitions)
		return []api.StageSpec{mapStage, reduceSide(name, []api.StageSpec{mapStage}, gather)}
	}
	mapStage := secondarySort(source, name, g.Partitions, KeyThen(g.Order), 1)
	return []api.StageSpec{mapStage, reduceSide(name, []api.StageSpec{mapStage}, Op("values", values{Bare: true}), gather)}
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
	mapStage := mapSide(source, name, partitions, Op("keys", lineKeys{Options: options, Bare: true}))
	mapStage.Pairs, mapStage.Combine = true, op("distinct", framed{pairs})
	return []api.StageSpec{mapStage, reduceSide(name, []api.StageSpec{mapStage},
		Op("distinct", framed{pairs}), Op("values", values{Bare: true}))}
}

// Join joins the lines of two sources by key. An inner join may have more sources.
func Join(name string, sources []api.StageSpec, how, absent string, partitions int) []api.StageSpec {
	var out []api.StageSpec
	for i, source := range sources {
		if source.Name == "" {
			source.Name = fmt.Sprintf("%s-side%d", name, i+1)
		}
		out = append(out, mapSide(source, name, partitions))
	}
	return append(out, reduceSide(name, out, Op("join", join{how, absent})))
}

// Lookup joins source with the output of the stage table, which each task holds in memory. It needs
// no shuffle and no sorting.
func Lookup(name string, source api.StageSpec, table, how, absent string) []api.StageSpec {
	s := read(source, name, "", Op("lookup", join{how, absent}))
	s.Name, s.Beside = name, []string{table}
	return []api.StageSpec{s}
}

// Repartition redistributes lines, either round-robin for even partitions, or by key and sorted.
func Repartition(name string, source api.StageSpec, partitions int, byKey bool) []api.StageSpec {
	mapStage := mapSide(source, name, partitions)
	if !byKey {
		mapStage.By = protocol.ByTurns
	}
	return []api.StageSpec{mapStage, reduceSide(name, []api.StageSpec{mapStage})}
}
