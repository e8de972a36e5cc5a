package jobfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/spelling"
)

// Mistake is one thing that is wrong with a job file.
type Mistake struct {
	Line, Column int // from 1; columns are counted in characters
	Text         string
}

// Mistakes are all that were found in a file, by where they stand.
type Mistakes struct {
	File string
	All  []Mistake
}

// shownMistakes bounds what is printed: the rest often follows from the first.
const shownMistakes = 20

// Error is a line FILE:LINE:COLUMN: TEXT for each.
func (m *Mistakes) Error() string {
	var b strings.Builder
	for i, one := range m.All {
		if i == shownMistakes {
			fmt.Fprintf(&b, "\n... and %d more", len(m.All)-i)
			break
		}
		if i > 0 {
			b.WriteByte('\n')
		}
		fmt.Fprintf(&b, "%s:%d:%d: %s", m.File, one.Line, one.Column, one.Text)
	}
	return b.String()
}

func (m *Mistakes) sort() {
	slices.SortStableFunc(m.All, func(a, b Mistake) int {
		return cmp.Or(a.Line-b.Line, a.Column-b.Column)
	})
	m.All = slices.Compact(m.All)
}

// synonyms are what other systems call things.
var synonyms = map[string]string{
	"inputs": "in", "input": "in", "paths": "in", "reads": "from", "needs": "from", "depends_on": "from", "after": "from",
	"environment": "env", "replicas": "copies", "replication": "copies", "requires": "require", "resources": "require",
	"tasks": "stages", "jobs": "stages", "steps": "stages", "shards": "partitions", "parallelism": "partitions", "reducers": "partitions",
	"flat_map": "flatmap", "mapper": "map", "run": "map", "command": "map", "where": "filter", "select": "json",
	"reducer": "reduce", "fold": "aggregate", "tree_aggregate": "aggregate", "groupby": "group", "group_by": "group",
	"reducebykey": "reduce", "reduce_by_key": "reduce", "unique": "distinct", "uniq": "distinct", "dedup": "distinct",
	"order_by": "sort", "orderby": "sort", "sortby": "sort", "sort_by": "sort", "limit": "head", "take": "head", "first": "head",
	"zip_with_index": "index", "zipwithindex": "index", "number": "index", "enumerate": "index", "concat": "union", "merge": "union",
	"shuffle": "repartition", "lookup": "join", "broadcast": "join", "hll": "sketch", "bloom": "sketch", "countmin": "sketch",
	"cpus": "cpu", "cores": "cpu", "slots": "cpu", "mem": "memory", "label": "labels", "k": "n", "count": "n", "by": "key",
	"key": "by", "order": "by", "options": "by", "fields": "columns", "columns": "fields", "type": "how", "kind": "how",
	"delimiter": "comma", "separator": "comma", "sep": "separator", "combiner": "combine", "path": "paths", "size": "split",
	"queue": "queue", "policy": "queue", "each": "program", "cmd": "program", "with": "program",
}

// suggest is what of the known words a misspelt one may mean: " did you mean X?",
// or the list of them.
func suggest(word string, known []string) string {
	lower := strings.ToLower(strings.ReplaceAll(word, "-", "_"))
	if slices.Contains(known, lower) {
		return fmt.Sprintf("did you mean %s?", lower)
	}
	if s := synonyms[lower]; slices.Contains(known, s) {
		return fmt.Sprintf("did you mean %s?", s)
	}
	best, least := "", 1+max(len(word)/3, min(1, len(word)/2))
	for _, k := range known {
		if d := spelling.Distance(lower, k); d < least {
			best, least = k, d
		}
	}
	switch {
	case best != "":
		return fmt.Sprintf("did you mean %s?", best)
	case len(known) == 0:
		return "there are none"
	}
	return "there are " + strings.Join(known, ", ")
}
