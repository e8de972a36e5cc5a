package result

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// A presenter delivers the results of one kind of job.
type presenter interface {
	// check returns an error if the job can have nothing for o, whatever its progress.
	check(o Output, st api.JobStatus) error
	// collect writes the job's result to o, which has passed check.
	collect(ctx context.Context, c *localapi.Client, o Output, st api.JobStatus, stdout, stderr io.Writer) error
}

// presenters has one for each kind.
var presenters = [...]presenter{
	protocol.KindDataflow: batch{noun: "command"},
	protocol.KindCommands: batch{noun: "command"},
	protocol.KindScript:   batch{noun: "script"},
	protocol.KindService:  service{},
	protocol.KindSchedule: schedule{},
}

// Fetch writes the result of any kind of job.
func (o Output) Fetch(ctx context.Context, c *localapi.Client, job protocol.CID, stdout, stderr io.Writer) error {
	st, err := c.JobStatus(ctx, job)
	if err != nil {
		return err
	}

	p := presenters[st.Kind()]
	if err := p.check(o, st); err != nil {
		return err
	}
	if o.Checkpoint {
		return o.fetchCheckpoint(ctx, c, st, stderr)
	}
	if o.Leftovers {
		return o.withReceiver(ctx, c, st, stderr, func(files *receive.Receiver) error { return fetchLeftovers(ctx, c, job, files) })
	}
	if o.Node != "" {
		return o.collectOnNode(ctx, c, st, stdout, stderr)
	}
	return p.collect(ctx, c, o, st, stdout, stderr)
}
