package node

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Types that monitors show.
type (
	// Activity is what the live members of a region are doing besides jobs. See [api.Activity].
	Activity = api.Activity
	// Pool is an open call session. See [api.Pool].
	Pool = api.Pool
	// Usage is the measured load of a member's machine. See [api.Usage].
	Usage = api.Usage
	// CommandFailure describes a failed shell command of a job. See [api.CommandFailure].
	CommandFailure = api.CommandFailure
)

// Activity asks the live members of the region for their pools and the load of their machines.
func (n *Node) Activity(ctx context.Context) Activity { return n.activity.Collect(ctx) }

// Failures describes the first failed shell commands of a job. It fails with ErrUnknownJob and
// ErrNotFound.
func (n *Node) Failures(ctx context.Context, job protocol.CID) ([]CommandFailure, error) {
	return n.jobs.Failures(ctx, job)
}
