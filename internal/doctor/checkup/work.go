package checkup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Waiting is a job of which nothing runs.
type Waiting struct {
	Job  protocol.CID
	Name string
	Why  string
}

// maxWaiting bounds the jobs that are told of one by one.
const maxWaiting = 5

// named is what the jobs wait for, with members' names in the place of their IDs.
func (f Facts) named() []Waiting {
	var ids []string
	if f.Self != "" {
		ids = append(ids, "node "+f.Self.String(), "this node")
	}
	for _, c := range f.Mesh.Contacts {
		ids = append(ids, c.ID.String(), who(c.Name, c.ID))
	}
	names, out := strings.NewReplacer(ids...), slices.Clone(f.Waiting)
	for i := range out {
		out[i].Why = names.Replace(out[i].Why)
	}
	return out
}

// jobs tells which jobs wait, and for what.
func jobs(waiting []Waiting) (out []Finding) {
	for i, w := range waiting {
		if i == maxWaiting {
			return append(out, trouble("jobs", Warn, fmt.Sprintf("and %s more", count(len(waiting)-i, "job")), "list them with: meshnode job ls"))
		}
		out = append(out, trouble("jobs", Warn, fmt.Sprintf("job %s %s waits: %s", w.Name, w.Job, w.Why), "see the whole story with: meshnode job explain "+w.Job.String()))
	}
	if len(out) == 0 {
		out = append(out, ok("jobs", "none waits for anything"))
	}
	return out
}

// manyRefused is from how many on what was refused is told of: honest nodes
// cause a few, when they know members or jobs that this one does not know yet.
const manyRefused = 100

// refused tells when a member sends much that honest nodes do not send. Jobs
// that are not known are no sign of that: whatever comes late is of one.
func refused(counts map[string]int64) []Finding {
	var causes []string
	total := int64(0)
	for cause, n := range counts {
		if cause != "unknown_job" && n > 0 {
			causes, total = append(causes, cause), total+n
		}
	}
	if total < manyRefused {
		return nil
	}
	slices.SortFunc(causes, func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
	for i, cause := range causes {
		causes[i] = fmt.Sprintf("%d %s", counts[cause], strings.ReplaceAll(cause, "_", " "))
	}
	return []Finding{trouble("refused", Warn, fmt.Sprintf("%d messages and calls of members were refused since this node started: %s", total, some(causes, maxNamed)),
		"a member is broken, of another version, or lacks a role: the node's log (its standard error) names it")}
}
