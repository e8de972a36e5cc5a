package script

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Array is a set of tasks that run the same script.
type Array struct {
	Indexes []int // ascending
	AtOnce  int   // limits the tasks that run at once; 0 means no limit
}

var (
	arrayRange = regexp.MustCompile(`^(\d{1,9})(?:-(\d{1,9})(?::(\d{1,9}))?)?$`)
	arrayLimit = regexp.MustCompile(`%(\d{1,6})$`)

	arrayBrackets = regexp.MustCompile(`^\[(.*)\](%\d+)?$`)
)

// ParseArray parses Slurm's syntax: a comma-separated list of N, FIRST-LAST and FIRST-LAST:STEP,
// optionally in brackets and followed by %LIMIT. An index that appears twice has one task.
func ParseArray(text string) (Array, error) {
	number := func(digits string) int {
		n, _ := strconv.Atoi(digits) // the patterns admit only numbers
		return n
	}
	var a Array
	text = arrayBrackets.ReplaceAllString(text, "$1$2")
	if m := arrayLimit.FindStringSubmatch(text); m != nil {
		if a.AtOnce = min(number(m[1]), protocol.MaxTasks); a.AtOnce == 0 {
			return Array{}, fmt.Errorf("the limit %s must be at least 1", m[0])
		}
		text = strings.TrimSuffix(text, m[0])
	}
	for item := range strings.SplitSeq(text, ",") {
		m := arrayRange.FindStringSubmatch(item)
		if m == nil {
			return Array{}, fmt.Errorf("%q is not N, FIRST-LAST or FIRST-LAST:STEP, as in 1-100 or 0-90:10,95", item)
		}
		first, last, step := number(m[1]), number(cmp.Or(m[2], m[1])), number(cmp.Or(m[3], "1"))
		if last < first || step == 0 {
			return Array{}, fmt.Errorf("the range %s must ascend, with a step of at least 1", item)
		}
		if len(a.Indexes)+(last-first)/step >= protocol.MaxTasks {
			return Array{}, fmt.Errorf("an array may have at most %d tasks", protocol.MaxTasks)
		}
		for i := first; i <= last; i += step {
			a.Indexes = append(a.Indexes, i)
		}
	}
	slices.Sort(a.Indexes)
	a.Indexes = slices.Compact(a.Indexes)
	return a, nil
}
