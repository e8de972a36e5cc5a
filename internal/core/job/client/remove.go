package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// Remove deletes an ended job. It tells all live members, because any of them may hold its data.
//
// Nothing of a removed job is retained or repaired, its leases end, and nodes refuse to hold its data. Each
// node's garbage collection then erases it. Its status carries the signed fact, and a client reports the job as unknown
// if any response has it. A node that is cut off refuses to remove a job whose end may become void.
func (c *Client) Remove(ctx context.Context, job protocol.CID) (api.RemovedJob, error) {
	s, err := c.State(ctx, job)
	switch {
	case err != nil:
		return api.RemovedJob{}, err
	case !c.cluster.ActsFor(c.cluster.ID(), s.Submitter) && !c.isAdmin():
		return api.RemovedJob{}, fmt.Errorf("%w: job %s belongs to node %s", api.ErrNotSubmitter, job, s.Submitter)
	case !s.State.Ended():
		return api.RemovedJob{}, fmt.Errorf("%w: job %s is %s, and only a job that has ended can be removed", api.ErrNotFinished, job, s.State)
	case s.Voidable && c.cluster.CutOff():
		return api.RemovedJob{}, fmt.Errorf("%w: job %s has failed here, but this node reaches no stationary one, where the job may "+
			"still succeed; remove it once they have met", api.ErrNotFinished, job)
	}
	if err := c.deleteEntriesOf(ctx, s); err != nil { // first, because a removal cannot be repeated
		return api.RemovedJob{}, fmt.Errorf("job %s was not removed; try again when more nodes are online: %w", job, err)
	}

	fact := protocol.Fact{Job: job, Kind: protocol.Removed, At: c.cluster.Clock.Local(), Text: "removed on node " + c.cluster.Name()}
	signed, err := c.cluster.Seen.SignFact(fact, c.cluster.Key())
	if err != nil {
		return api.RemovedJob{}, err
	}
	to := slices.Concat(c.cluster.Alive(), c.cluster.Witnesses(s.Region, job), s.Stewards)
	for worker := range maps.Keys(s.Workers) {
		if c.cluster.RegionOf(worker) != c.cluster.Region() { // it may have been borrowed
			to = append(to, worker)
		}
	}
	to = slices.Compact(slices.Sorted(slices.Values(to)))
	never := func(*protocol.CancelAnswer) bool { return false }
	answers := cluster.AskAll(ctx, c.cluster, to, protocol.CancelCall, &protocol.Cancel{Job: job, Fact: signed}, rpc.CallWait, never)
	c.lastFinal.Store(nil)
	if !slices.ContainsFunc(answers, func(a *protocol.CancelAnswer) bool { return a.Known }) {
		if err := ctx.Err(); err != nil {
			return api.RemovedJob{}, err
		}
		return api.RemovedJob{}, fmt.Errorf("no node that has job %s confirmed its removal; try again", job)
	}
	return api.RemovedJob{Job: job, Name: s.Name, Unconfirmed: len(to) - len(answers) + len(c.offline())}, nil
}

// deleteEntriesOf deletes a job's key and memos. If this node cannot read the manifest, or may not write entries, it
// leaves that to the nodes that erase the job.
func (c *Client) deleteEntriesOf(ctx context.Context, s protocol.JobState) error {
	if c.deleteEntries == nil || s.Errands && !s.Policy.Memo { // commands have no keys
		return nil
	}
	m, err := c.manifest(ctx, s)
	if err != nil {
		return ctx.Err()
	}

	err = c.deleteEntries(ctx, s.Job, m, func() (results []protocol.CID) {
		for _, r := range c.Runs(ctx, s) {
			results = append(results, r.Result)
		}
		return results
	})
	if errors.Is(err, api.ErrInput) {
		return nil
	}
	return err
}

func (c *Client) isAdmin() bool { return c.cluster.HasRole(c.cluster.ID(), protocol.RoleAdmin) }
