package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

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

func isUnavailable(run *protocol.Failure) bool {
	return run.Kind == protocol.FailHost && run.Code == protocol.Unavailable
}

// Failed tells the worker that one of its runs has failed.
func (w *Worker) Failed(now time.Time, job protocol.CID, run *protocol.Failure) {
	if !isUnavailable(run) {
		return
	}
	if w.declined == nil {
		w.declined = declinedJobs{}
	}
	w.declined[job] = declined{protocol.Cut(run.Text, protocol.MaxName), now.Add(declineFor)}
}

// noNodeAvailable returns the reason to fail a job that no node can run, or "". A job waits instead
// if it has made progress, or if a node that has not tried it may return.
func (j *judge) noNodeAvailable() string {
	if m := j.plan.Manifest; j.plan.Done() > 0 || len(m.Content) == 0 && !m.HasBinary() {
		return ""
	}
	tried := map[peer.ID]bool{}
	var last *protocol.Fact
	for _, k := range j.plan.Ledger.facts.failedTasks() {
		for _, f := range j.plan.Ledger.Failures(k) {
			if isUnavailable(f.Run) {
				tried[f.By], last = true, f
			}
		}
	}
	if last == nil {
		return ""
	}
	needs := NeedsOf(j.plan.Manifest, last.Run.Task.Stage)
	untried := func(n Node) bool {
		n.Draining = false // a node drains before an orderly stop
		return !tried[n.ID] && n.Can(needs) == ""
	}
	if slices.ContainsFunc(j.cluster.live, untried) || slices.ContainsFunc(j.cluster.gone, untried) {
		return ""
	}
	return protocol.Cut("no node can run the job: "+j.plan.failureMessage(last.Run.Task, last), protocol.MaxText)
}
