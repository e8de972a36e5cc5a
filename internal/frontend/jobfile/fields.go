package jobfile

import (
	"encoding/json"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
)

// sortOptions returns options of sort(1) for the lines of p. If a built-in verb wrote those lines
// and the options name no separator, the separator is a tab.
func (p *pipe) sortOptions(options []string) []string {
	keys, err := sortkey.Parse(options)
	if err != nil || !p.tabs || keys.Len() == 0 {
		return options // the reader has already reported an error
	}
	if _, given := keys.Separator(); given {
		return options
	}
	return slices.Concat(separatedBy("\t"), options)
}

// writesTabs reports whether the output of a step is known to have tab-separated fields. The
// argument before reports the same of its input.
func writesTabs(s step, before bool) bool {
	switch v := s.verb.(type) {
	case *programVerb:
		return before && s.name == "filter"
	case *reduceVerb:
		return false
	case *csvVerb:
		return v.args.To == "tsv"
	case *opVerb:
		return operationWritesTabs(v.op, before)
	case *jsonVerb, *parquetVerb, *groupByVerb, *indexVerb, *sketchVerb:
		return true
	case shuffleVerb, partitionedVerb:
		return before || s.name != "head" && s.name != "repartition"
	}
	return before // the remaining verbs only select or reorder lines
}

func operationWritesTabs(op api.ProgramSpec, before bool) bool {
	switch op.Func {
	case "csv":
		var args struct{ To string }
		return json.Unmarshal([]byte(op.Args), &args) == nil && args.To == "tsv"
	case "json", "sum", "group", "lookup", "number", "count", "total", "sketch-estimate":
		return true
	case "joinkeys", "joinlookup", "fixed", "hadoop":
		return false
	}
	return before
}
