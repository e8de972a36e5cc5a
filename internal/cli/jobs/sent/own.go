package sent

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// maxOwnAttempts bounds the jobs that IsOwn examines, because a forged status could make retries form a loop.
const maxOwnAttempts = 1000

// statusSource describes jobs.
type statusSource interface {
	JobStatus(ctx context.Context, job protocol.CID) (api.JobStatus, error)
}

// IsOwn returns receive.Receiver.Own for a job whose files the member self fetches. A retry keeps the inputs and
// the --return of the jobs that it retries, so self must be known to have submitted all of them.
func IsOwn(ctx context.Context, node statusSource, job api.JobStatus, self peer.ID) bool {
	for range maxOwnAttempts {
		if job.Submitter != self {
			return false
		}
		if !job.RetryOf.Defined() {
			return true
		}

		earlier, err := node.JobStatus(ctx, job.RetryOf)
		if err != nil {
			return false
		}
		job = earlier
	}
	return false
}
