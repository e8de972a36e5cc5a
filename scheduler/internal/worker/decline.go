package worker

import (
	"maps"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Some requirements, such as an interpreter that can load a job's packages, can be checked only by
// the job's program. If it reports that its node is unavailable, that node declines the job for a
// while, and the failure does not count against the task.

// declineFor is how long a node declines a job before it tries again. Its owner may have installed
// what was missing by then.
const declineFor = time.Minute

// declinedJobs holds the jobs that a worker declines. Each entry took a task run, which bounds them.
type declinedJobs map[protocol.CID]declined

type declined struct {
	why   string
	until time.Time
}

func (d declinedJobs) expire(now time.Time) {
	maps.DeleteFunc(d, func(_ protocol.CID, e declined) bool { return !e.until.After(now) })
}

func IsUnavailable(run *protocol.Failure) bool {
	return run.Kind == protocol.FailHost && run.Code == protocol.Unavailable
}

// Failed tells the worker that one of its runs has failed.
func (w *Worker) Failed(now time.Time, job protocol.CID, run *protocol.Failure) {
	if !IsUnavailable(run) {
		return
	}
	if w.declined == nil {
		w.declined = declinedJobs{}
	}
	w.declined[job] = declined{protocol.Cut(run.Text, protocol.MaxName), now.Add(declineFor)}
}
