package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// loader gives goroutines outside the loop access to jobs, and loads the jobs that are not in memory. It
// is safe for concurrent use.
//
// A job enters the loop only if it passes checkSubmitter and has not expired, and with the records
// that the disk has of it. The manifest and the ledger are read in the caller's goroutine.
type loader struct {
	*deps
	loop *loop
}

// errStopping is returned when the loop exits before it has handled a request.
var errStopping = fmt.Errorf("the node is stopping: %w", context.Canceled)

// do runs f in the loop, and fails if the loop or ctx ends first.
func (ld *loader) do(ctx context.Context, f func(now time.Time)) error {
	if !ld.loop.Do(ctx, f) {
		return cmp.Or(ctx.Err(), errStopping)
	}
	return nil
}

// ensureJob makes sure that a job is in the loop. It reads the manifest from disk, or fetches it
// from the peer that mentioned the job. It fails with errExpired.
func (ld *loader) ensureJob(ctx context.Context, id protocol.CID, from peer.ID) error {
	if m := ld.manifest(id); m != nil {
		return ld.checkLife(id, m)
	}
	m, err := ld.Replicas.Manifest(ctx, id, ld.Cluster.Others([]peer.ID{from}))
	if err != nil {
		return err
	}
	if from != ld.id { // the job's region and its submitter may be unknown here
		if err := ld.Cluster.LearnRegion(ctx, ld.Cluster.Home(m)); err != nil {
			return fmt.Errorf("job %s belongs to the region %s: %w", id, m.Region, err)
		}
		if !slices.Contains(ld.Cluster.PastRoles(m.Submitter), protocol.RoleSubmit) {
			if err := ld.Cluster.FetchChains(ctx, from, []peer.ID{m.Submitter}); err != nil {
				return err
			}
		}
	}
	return ld.load(id, m, from)
}

// load adds a job to the loop, with the records that this node's disk has of it. From has mentioned the job.
func (ld *loader) load(id protocol.CID, m *protocol.Manifest, from peer.ID) error {
	// The work is not wasted if the requester gives up: its retry finds the job loaded.
	ctx := ld.Group.Context()
	if err := cmp.Or(ld.verify.CheckSubmitter(ctx, id, m, from), ld.checkLife(id, m)); err != nil {
		return err
	}
	stored, err := ld.Ledgers.Load(ctx, id)
	if err == nil && ld.hasCompromised(stored) && !hasEnded(id, m, stored) {
		err = ld.deleteCompromised(ctx, id) // the merge leaves them out
	}
	if err != nil {
		return err
	}
	if err := ld.verify.StoreInlined(ctx, stored); err != nil && ctx.Err() == nil {
		ld.Logger.Error("failed to restore the results in a ledger", "job", id, "error", err)
	}
	isNew := from == ld.id && len(stored.Facts)+len(stored.Receipts) == 0 // only a commit or an early start loads such a job
	loaded := false
	if err := ld.do(ctx, func(now time.Time) { loaded = ld.loop.loadJob(now, id, m, stored, isNew) }); err != nil {
		return fmt.Errorf("loading job %s: %w", id, err)
	}
	if !loaded {
		return rpc.WithCause(api.RefusedFull,
			fmt.Errorf("job %s was not accepted: this node already has %d unfinished jobs; "+
				"use another node, or wait until some of them end", id, maxJobs))
	}
	return nil
}

// loadArchived loads a job if it is in the archive, and reports whether it is now in the loop.
func (ld *loader) loadArchived(ctx context.Context, id protocol.CID) bool {
	if _, archived := ld.archive.Lookup(id); !archived {
		return false
	}
	err := ld.ensureJob(ctx, id, ld.id)
	if err != nil && ctx.Err() == nil && !errors.Is(err, errExpired) {
		ld.Logger.Warn("failed to load an ended job", "job", id, "error", err)
	}
	return err == nil
}

// withJob calls f in the loop if this node knows the job, and reports whether it did.
func (ld *loader) withJob(ctx context.Context, id protocol.CID, f func(now time.Time, j *job)) (found bool) {
	visit := func(now time.Time) {
		if j := ld.loop.jobs[id]; j != nil {
			j.used, found = now, true
			f(now, j)
		}
	}
	if ld.loop.Do(ctx, visit) && !found && ld.loadArchived(ctx, id) {
		ld.loop.Do(ctx, visit)
	}
	return found
}

// errExpired is wrapped by the refusal of any message about an expired job (rule R7).
var errExpired = errors.New("the job has expired")

// maxClockLead is how far a submitter's clock may be ahead.
const maxClockLead = 24 * time.Hour

// checkLife fails if a job has expired, or if it would have to be kept longer than any job may be.
func (ld *loader) checkLife(id protocol.CID, m *protocol.Manifest) error {
	switch {
	case ld.life(m) >= scheduler.Expired:
		return rpc.WithCause(api.RefusedExpired, fmt.Errorf("%w: job %s, at %s", errExpired, id, m.KeepUntil.Format(time.RFC3339)))
	case m.KeepUntil.Sub(ld.Cluster.Clock.Now()) > protocol.MaxLife+maxClockLead:
		return rpc.WithCause(api.RefusedBounds, fmt.Errorf("job %s would be kept until %s, which is beyond the limit; "+
			"check the clock of the node that submitted it", id, m.KeepUntil.Format(time.RFC3339)))
	}
	return nil
}
