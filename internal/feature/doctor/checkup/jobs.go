package checkup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Waiting is a job that has no running task.
type Waiting struct {
	Job  protocol.CID
	Name string
	Why  string
	// Remedy is what a user can do about it, if the job's coordinator has said so.
	Remedy string
}

// maxWaiting limits the jobs that are listed individually.
const maxWaiting = 5

// waitingWithNames returns f.Waiting with peer IDs replaced by member names.
func (f Facts) waitingWithNames() []Waiting {
	var ids []string
	if f.Self != "" {
		ids = append(ids, "node "+f.Self.String(), "this node")
	}
	for _, c := range f.Mesh.Contacts {
		ids = append(ids, c.ID.String(), memberLabel(c.Name, c.ID))
	}
	names, out := strings.NewReplacer(ids...), slices.Clone(f.Waiting)
	for i := range out {
		out[i].Why = names.Replace(out[i].Why)
	}
	return out
}

// jobs reports the waiting jobs and what they are waiting for.
func jobs(waiting []Waiting) (out []Finding) {
	for i, w := range waiting {
		if i == maxWaiting {
			return append(out, problem("jobs", Warn, fmt.Sprintf("and %s", count(len(waiting)-i, "more job")), "list them with: meshnode job ls"))
		}
		out = append(out, problem("jobs", Warn, fmt.Sprintf("job %s %s is waiting: %s", w.Name, w.Job, w.Why),
			cmp.Or(w.Remedy, "see the details with: meshnode job explain "+w.Job.String())))
	}
	if len(out) == 0 {
		out = append(out, ok("jobs", "no job is waiting"))
	}
	return out
}

// refusedThreshold is the number of rejected messages that triggers a warning. Correct nodes cause
// a few, by mentioning members or jobs that this node does not know yet.
const refusedThreshold = 100

// refused warns about many rejected messages. It ignores unknown_job, which is the normal cause for
// any message that arrives late.
func refused(counts map[string]int64) []Finding {
	var causes []string
	total := int64(0)
	for cause, n := range counts {
		if cause != "unknown_job" && n > 0 {
			causes, total = append(causes, cause), total+n
		}
	}
	if total < refusedThreshold {
		return nil
	}
	slices.SortFunc(causes, func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
	for i, cause := range causes {
		causes[i] = fmt.Sprintf("%d %s", counts[cause], strings.ReplaceAll(cause, "_", " "))
	}
	return []Finding{problem("refused", Warn,
		fmt.Sprintf("%d messages from other members were rejected since this node started: %s", total, firstFew(causes)),
		"a member is faulty, runs another version, or lacks a role; the node's log (standard error) identifies it")}
}
