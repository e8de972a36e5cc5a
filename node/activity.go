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
	// Port is a port of a running script. See [api.Port].
	Port = api.Port
	// JobUsage is what a job has used over time. See [api.JobUsage].
	JobUsage = api.JobUsage
	// UsageSeries is the series of a JobUsage. See [api.UsageSeries].
	UsageSeries = api.UsageSeries
	// UsagePoint is one point of a UsageSeries. See [api.UsagePoint].
	UsagePoint = api.UsagePoint
	// CommandFailure describes a failed shell command of a job. See [api.CommandFailure].
	CommandFailure = api.CommandFailure
)

// Activity asks the live members of the region for their pools, their open ports and the load of their machines.
func (n *Node) Activity(ctx context.Context) Activity { return n.core.Activity.Collect(ctx) }

// JobUsage asks the live members of the region what a job has used. It has no points if none of them has run the job.
func (n *Node) JobUsage(ctx context.Context, job protocol.CID) JobUsage {
	return n.core.Activity.JobUsage(ctx, job)
}

// Failures describes the first failed shell commands or Python items of a job. It fails with ErrUnknownJob and
// ErrNotFound.
func (n *Node) Failures(ctx context.Context, job protocol.CID) ([]CommandFailure, error) {
	return n.core.Jobs.Failures(ctx, job)
}
