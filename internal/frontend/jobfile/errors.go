package jobfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/spelling"
)

// Mistake is one error in a job file.
type Mistake struct {
	Line, Column int // counted from 1; columns count characters
	Text         string
}

// Mistakes lists all errors in a file, ordered by position.
type Mistakes struct {
	File string
	All  []Mistake
}

// shownMistakes bounds the printed errors, because later ones often follow from the first.
const shownMistakes = 20

// Error returns one line of FILE:LINE:COLUMN: TEXT for each error.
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

// synonyms maps the terms of other systems to ours.
var synonyms = map[string]string{
	"inputs": "in", "input": "in", "paths": "in", "reads": "from", "needs": "from", "depends_on": "from", "after": "from",
	"environment": "env", "replicas": "copies", "replication": "copies", "requires": "require", "resources": "require",
	"tasks": "stages", "jobs": "stages", "steps": "stages", "shards": "partitions", "parallelism": "partitions", "reducers": "partitions",
	"flat_map": "flatmap", "mapper": "map", "run": "map", "command": "map", "avg": "mean", "average": "mean", "summarize": "aggregate", "agg": "aggregate",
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

// suggest returns "did you mean X?" for a misspelled word, or else lists the known words.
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
		return "none are defined"
	}
	return "the choices are " + strings.Join(known, ", ")
}
