package sent

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// maxAttempts bounds the jobs that Attempts examines, because a forged status could make retries form a loop.
const maxAttempts = 1000

// statusSource describes jobs.
type statusSource interface {
	JobStatus(ctx context.Context, job protocol.CID) (api.JobStatus, error)
}

// Attempts returns a job and those that it is known to retry, newest first.
//
// Own is receive.Receiver.Own if the member self fetches the job's files. A retry keeps the inputs and the --return
// of the jobs that it retries, so self must be known to have submitted all of them.
func Attempts(ctx context.Context, node statusSource, job api.JobStatus, self peer.ID) (all []protocol.CID, own bool) {
	all, own = []protocol.CID{job.Job}, job.Submitter == self
	for job.RetryOf.Defined() {
		if len(all) == maxAttempts || slices.Contains(all, job.RetryOf) {
			return all, false
		}
		all = append(all, job.RetryOf)

		var err error
		if job, err = node.JobStatus(ctx, job.RetryOf); err != nil {
			return all, false
		}
		if job.Submitter != self {
			own = false
		}
	}
	return all, own
}

// fetchableWait bounds one question of CanFetch.
const fetchableWait = 5 * time.Second

// CanFetch returns a receive.Receiver.CanFetch that asks a node about each job once.
func CanFetch(ctx context.Context, node statusSource) func(protocol.CID) bool {
	known := map[protocol.CID]bool{}
	return func(job protocol.CID) bool {
		if _, asked := known[job]; !asked {
			ctx, cancel := context.WithTimeout(ctx, fetchableWait)
			defer cancel()
			st, err := node.JobStatus(ctx, job)
			known[job] = err == nil && st.State == protocol.StateFinal
		}
		return known[job]
	}
}
