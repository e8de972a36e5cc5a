package jobfile

import (
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/sortkey"
)

// reliance is what the job's result may depend on in a stream of lines. The compiler is free to change
// the rest. Each level includes those before it.
//
// For example, one partition is sorted by key, and a later verb may rely on that. A built-in verb gets
// several partitions by default only where the job's result cannot change.
type reliance int

const (
	onContent reliance = iota // which lines there are, and how often each occurs
	onOrder                   // their order
	onParts                   // their division among tasks
	onHistory                 // the results of all earlier tasks, whose CIDs seed random numbers
)

// traceReliance sets the reliance on every step's output and every stage's input, from the result backward.
func traceReliance(decls []*decl, result reliance) {
	of := map[string]reliance{decls[len(decls)-1].name: result}
	for _, d := range slices.Backward(decls) {
		relies := of[d.name]
		for i, s := range slices.Backward(d.steps) {
			d.steps[i].relies = relies
			relies = relianceBefore(s, relies)
		}
		d.relies = relies

		for _, ref := range d.from {
			of[ref.text] = max(of[ref.text], relies)
		}
		for _, ref := range d.beside {
			of[ref.text] = onHistory
		}
	}
}

// relianceBefore returns the reliance on a step's input, given that on its output. A verb that is
// not listed may depend on where its tasks' input begins and ends.
func relianceBefore(s step, after reliance) reliance {
	if after == onHistory {
		return onHistory
	}

	switch v := s.verb.(type) {
	case *programVerb, *reduceVerb, *opVerb: // the last includes sample
		return onHistory
	case *groupByVerb: // sums are exact, and the spelling decides between equal extremes
		return onContent
	case *distinctVerb:
		if v.by == nil && v.columns == nil {
			return onContent
		}
		return onOrder // the first line of a key wins
	case *topVerb:
		return relianceOfTies(v.by, v.columns)
	case *sortVerb:
		if after == onParts || v.length > 0 { // each task's sample moves the boundaries of the parts
			return onParts
		}
		return relianceOfTies(v.by, v.columns)
	}

	switch s.name {
	case "count", "total", "sum":
		return onContent
	case "head", "group":
		return onOrder
	case "index":
		return max(after, onOrder)
	case "where", "select", "json", "join", "union", "coalesce":
		return after
	}
	return onParts
}

// relianceOfTies returns the reliance of an order by options of sort(1) or by columns. Different lines
// that compare as equal keep the order of the input.
func relianceOfTies(options, columns []string) reliance {
	keys, err := sortkey.Parse(options)
	if err == nil && columns == nil && keys.IsTotal() {
		return onContent
	}
	return onOrder
}
