package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

var errMayNotCancel = rpc.WithCause(api.RefusedCancel, errors.New("only its owner and members with the admin role may cancel or remove a job"))

// ApplyRemoval verifies the removal of a job that another node has reported, and acts on it.
func (e *Engine) ApplyRemoval(ctx context.Context, job protocol.CID, fact protocol.Signed) error {
	_, err := e.cancel(ctx, e.id, &protocol.Cancel{Job: job, Fact: fact})
	return err
}

// endLeases frees the inputs and logs that were placed here for a removed job. Such a node need not
// have the job's ledger, and gets none.
func (e *Engine) endLeases(ctx context.Context, removal *protocol.Fact) error {
	jobs, err := e.Replicas.Leases.Jobs()
	if err != nil || !slices.Contains(jobs, removal.Job) {
		return err
	}
	m, err := e.Replicas.Manifest(ctx, removal.Job, e.Cluster.Sources(nil))
	if err != nil {
		return err
	}
	if !e.verify.MayCancel(removal.By, m) {
		return errMayNotCancel
	}
	return e.Replicas.Leases.EndJob(removal.Job)
}
