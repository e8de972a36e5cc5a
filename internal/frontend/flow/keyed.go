package flow

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Reducing describes a reduce.
type Reducing struct {
	Program    node.ProgramSpec
	Combine    *node.ProgramSpec
	Partitions int
	// Options are those of sort(1), where records are not grouped by what stands
	// before the first TAB: by the first Keys of its -k options, and within a group
	// they are in the order of all. There is no combiner then.
	Options []string
	Keys    int
}

// Reduce has a program read the lines of each partition, sorted.
func Reduce(name string, source node.StageSpec, r Reducing) []node.StageSpec {
	if len(r.Options) == 0 {
		deal := dealt(source, name, r.Partitions)
		deal.Combine = r.Combine
		return []node.StageSpec{deal, gathered(name, []node.StageSpec{deal}, r.Program)}
	}
	deal := ordered(source, name, r.Partitions, r.Options, r.Keys)
	return []node.StageSpec{deal, gathered(name, []node.StageSpec{deal}, Op("values", values{Bare: true}), r.Program)}
}

// ordered is dealt, with records that are grouped by the first of the -k options
// and sorted by all: a secondary sort.
func ordered(source node.StageSpec, name string, partitions int, options []string, first int) node.StageSpec {
	deal := dealt(source, name, partitions, Op("keys", keys{Options: options, Partition: first, Bare: true}))
	deal.Pairs = true
	return deal
}

// Grouping describes a grouping: Separator between the values, or nil for a JSON
// array of them, where Lossy writes what is not UTF-8 with U+FFFD. The values of a
// key are in the order in which they come, or by Order, options of sort(1) that
// count fields between TABs.
type Grouping struct {
	Separator  *string
	Lossy      bool
	Order      []string
	Partitions int
}

// Group makes one line of all that have a key.
func Group(name string, source node.StageSpec, g Grouping) []node.StageSpec {
	gather := Op("group", group{g.Separator, g.Lossy})
	if len(g.Order) == 0 {
		deal := dealt(source, name, g.Partitions)
		return []node.StageSpec{deal, gathered(name, []node.StageSpec{deal}, gather)}
	}
	deal := ordered(source, name, g.Partitions, KeyThen(g.Order), 1)
	return []node.StageSpec{deal, gathered(name, []node.StageSpec{deal}, Op("values", values{Bare: true}), gather)}
}

// KeyThen are the options of sort(1) that sort by what stands before the first
// TAB, then as order says.
func KeyThen(order []string) []string {
	return append([]string{"-t", "\t", "-k1,1"}, order...)
}

// Distinct leaves one of equal lines or, where there are options of sort(1), the
// first of those whose keys are equal.
func Distinct(name string, source node.StageSpec, options []string, partitions int) []node.StageSpec {
	if len(options) > 0 {
		options = slices.Concat(options, []string{"-u"})
	}
	deal := dealt(source, name, partitions, Op("keys", lineKeys{Options: options, Bare: true}))
	deal.Pairs, deal.Combine = true, op("distinct", framed{pairs})
	return []node.StageSpec{deal, gathered(name, []node.StageSpec{deal},
		Op("distinct", framed{pairs}), Op("values", values{Bare: true}))}
}

// Join joins lines of equal keys of two sources, or more where how is inner. Each
// source is as for the other operations.
func Join(name string, sources []node.StageSpec, how, absent string, partitions int) []node.StageSpec {
	var out []node.StageSpec
	for i, source := range sources {
		if source.Name == "" {
			source.Name = fmt.Sprintf("%s-side%d", name, i+1)
		}
		out = append(out, dealt(source, name, partitions))
	}
	return append(out, gathered(name, out, Op("join", join{how, absent})))
}

// Lookup joins source with a stage whose whole result each task holds in memory,
// and so needs neither a shuffle nor an order.
func Lookup(name string, source node.StageSpec, table, how, absent string) []node.StageSpec {
	s := read(source, name, "", Op("lookup", join{how, absent}))
	s.Name, s.Beside = name, []string{table}
	return []node.StageSpec{s}
}

// Repartition deals lines out anew: one by one, so that all parts have as many, or
// by key, so that equal keys come together, sorted.
func Repartition(name string, source node.StageSpec, partitions int, byKey bool) []node.StageSpec {
	deal := dealt(source, name, partitions)
	if !byKey {
		deal.By = protocol.ByTurns
	}
	return []node.StageSpec{deal, gathered(name, []node.StageSpec{deal})}
}
