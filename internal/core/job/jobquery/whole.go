package jobquery

import (
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
)

const gapHint = "try again when they are back, or remove the nodes that will never return; see: meshnode peer ls"

// CheckWhole fails if a list may lack a job that its query selects. The error is api.ErrInput if the list was cut,
// and api.ErrUnreachable if nodes are missing.
func CheckWhole(list api.JobList) error {
	if list.Cut {
		return cause.Reword(api.ErrInput, "there are too many jobs for one list; ask for fewer, with a limit or a filter")
	}
	return CheckNewer(list, api.JobStatus{})
}

// CheckNewer fails with api.ErrUnreachable if a list may lack a job that is newer than the given one.
func CheckNewer(list api.JobList, than api.JobStatus) error {
	startedAfterGap := than.Started != nil && than.Started.After(list.MissingBefore)
	if list.MissingBefore.IsZero() || startedAfterGap {
		return nil
	}
	text := fmt.Sprintf("the list of jobs may be incomplete (%s)", Uncovered(list))
	return cause.WithHint(cause.Reword(api.ErrUnreachable, text), gapHint)
}

// Uncovered describes the nodes that a list does not cover, or returns "".
func Uncovered(list api.JobList) string {
	var parts []string
	add := func(count int, noun, state string) {
		if count > 0 {
			parts = append(parts, quantity.Count(count, noun)+state)
		}
	}
	add(list.Offline, "member", " offline")
	add(list.Silent, "member", " not answering")
	add(list.SilentRegions, "region", " not answering")
	if len(parts) == 0 && !list.MissingBefore.IsZero() { // they are in another region, or were never seen
		return "members out of reach"
	}
	return strings.Join(parts, ", ")
}
