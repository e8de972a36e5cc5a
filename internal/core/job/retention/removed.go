package retention

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/protocol"
)

// Limits on the queries before one collection. The jobs are asked about in random order, so that
// later collections reach the rest.
const (
	maxLookups      = 256
	parallelLookups = 8
	lookupsWait     = 5 * time.Second
)

// applyRemovals acts on the removals that this node was not sent, for example because it was offline.
// Anti-entropy brings them to the ledgers in a job's region. A node that holds only a job's inputs, logs
// or receipts, or belongs to another region, asks before it collects, as it does for other nodes' pins.
//
// It also ends the leases of the jobs that were freed, and of those whose submission was abandoned. It returns the
// jobs that only other nodes can tell about.
func (p *Policy) applyRemovals(ctx context.Context, jobs, leasing []protocol.CID) (rest openQuestions) {
	leasing = slices.Sorted(slices.Values(leasing))
	jobs = slices.Compact(slices.Sorted(slices.Values(slices.Concat(jobs, leasing))))
	endLeases := func(job protocol.CID) {
		if err := p.Replicas.Leases.EndJob(job); err != nil {
			p.Logger.Warn("failed to free the inputs of a job", "job", job, "error", err)
		}
	}
	for _, job := range jobs {
		_, leased := slices.BinarySearch(leasing, job)
		s := p.Summary(ctx, job)
		onlyLeased := s == nil && leased
		remote := s != nil && !p.Cluster.IsLocal(s.State.Region)
		switch {
		case s.Removed() && leased:
			p.applyRemoval(ctx, s.State)
		case isFreed(s) && leased:
			endLeases(job)
		case s.Removed():
		case onlyLeased:
			rest.leasing = append(rest.leasing, job)
		case remote, s == nil && !p.hasManifest(ctx, job):
			rest.jobs = append(rest.jobs, job)
		}
	}
	unknown := slices.Concat(rest.leasing, rest.jobs)
	rand.Shuffle(len(unknown), func(i, j int) { unknown[i], unknown[j] = unknown[j], unknown[i] })
	unknown = unknown[:min(len(unknown), maxLookups)]

	asking, cancel := context.WithTimeout(ctx, lookupsWait)
	defer cancel()
	writes := p.Replicas.Writes.States(asking, unknown) // first, because a submission ends after its commit
	fanout.Each(parallelLookups, unknown, func(_ int, job protocol.CID) {
		switch st, err := p.Lookup(asking, job); {
		case err == nil && st.Removal != nil:
			p.applyRemoval(ctx, st)
		case err == nil && st.Freed, writes[job].Ended() && errors.Is(err, cause.ErrNoMemberKnows):
			endLeases(job)
		}
	})
	return rest
}

func (p *Policy) hasManifest(ctx context.Context, job protocol.CID) bool {
	has, err := p.Store.Has(ctx, job)
	return err == nil && has
}

func (p *Policy) applyRemoval(ctx context.Context, st protocol.JobState) {
	if err := p.ApplyRemoval(ctx, st); err != nil && ctx.Err() == nil {
		p.Logger.Warn("failed to free the data of a removed job", "job", st.Job, "error", err)
	}
}
