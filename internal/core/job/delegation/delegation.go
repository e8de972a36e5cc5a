// Package delegation checks a worker's claim that it acts for a job that it runs; see rights.Delegation.
package delegation

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// Checker asks the coordinators of jobs. Every field is required. It is safe for concurrent use.
type Checker struct {
	Cluster  *cluster.Cluster
	Replicas *replica.Service
	Jobs     *client.Client
	// Attempts returns the ranks of a job's scripts whose first ranks are on the given nodes.
	Attempts func(ctx context.Context, job protocol.CID, first []peer.ID) []api.Attempt
}

// Confirm returns the delegation of a worker that runs a job. It fails with api.ErrNoAccess and rights.ErrUnconfirmed.
func (c *Checker) Confirm(ctx context.Context, worker peer.ID, job protocol.CID) (*rights.Delegation, error) {
	st, err := c.Jobs.Lookup(ctx, job)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", rights.ErrUnconfirmed, err)
	}
	m, err := c.Replicas.Manifest(ctx, job, c.Cluster.Sources(st.Stewards))
	if err != nil {
		return nil, fmt.Errorf("%w: %v", rights.ErrUnconfirmed, err)
	}
	c.FetchCertificate(ctx, m.Submitter, st.Stewards)

	d := &rights.Delegation{Worker: worker, Job: job, Manifest: m}
	now := time.Now()
	if err := cmp.Or(d.CheckSigned(now, c.Cluster.HasRole), d.CheckOpen(now, st)); err != nil {
		return nil, err
	}
	if !d.IsListed(st) && !c.hasRank(ctx, d, st) {
		return nil, rights.ErrUnconfirmed
	}
	return d, nil
}

// hasRank reports whether the worker runs a rank of the job. The job's state lists only the nodes of first ranks.
func (c *Checker) hasRank(ctx context.Context, d *rights.Delegation, st protocol.JobState) bool {
	if d.Manifest.Ranks.Nodes < 2 {
		return false
	}
	for _, attempt := range c.Attempts(ctx, d.Job, st.Nodes) {
		for _, rank := range attempt.Ranks {
			if rank.Node == d.Worker {
				return true
			}
		}
	}
	return false
}

// FetchCertificate asks a job's coordinators for the certificate of its submitter. This node may lack that of a
// member that is long absent or in another region.
func (c *Checker) FetchCertificate(ctx context.Context, member peer.ID, coordinators []peer.ID) {
	ctx, cancel := context.WithTimeout(ctx, rpc.CallWait)
	defer cancel()
	for _, source := range c.Cluster.Sources(coordinators) {
		isKnown := len(c.Cluster.SignedRoles(member)) > 0
		if isKnown || ctx.Err() != nil {
			break
		}
		_ = c.Cluster.FetchChains(ctx, source, []peer.ID{member}) // a member without a certificate is not trusted
	}
}
