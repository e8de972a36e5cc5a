package merge

import (
	"maps"
	"slices"
	"time"
)

// predateStep separates the times that Predate gives. Some file systems count nothing finer.
const predateStep = time.Microsecond

// Predate takes the modification times of a run's files, and the time of an edit that the run lacked. It returns
// earlier times, in the same order, for the files that are not older than that edit. A program such as make would
// otherwise take them to be up to date.
func Predate(modified map[string]time.Time, edited time.Time) map[string]time.Time {
	tooNew := map[int64][]string{} // by their times
	for name, t := range modified {
		if !t.Before(edited) {
			tooNew[t.UnixNano()] = append(tooNew[t.UnixNano()], name)
		}
	}

	earlier := map[string]time.Time{}
	next := edited
	for _, t := range slices.Backward(slices.Sorted(maps.Keys(tooNew))) {
		next = next.Add(-predateStep)
		for _, name := range tooNew[t] {
			earlier[name] = next
		}
	}
	return earlier
}
