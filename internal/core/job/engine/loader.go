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
	"github.com/meshnode/meshnode/internal/core/job/ledger"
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

// purpose is why a job is loaded.
type purpose int

const (
	forMessage  purpose = iota // or for a query
	forCommit                  // the job is new to the whole mesh
	forTurn                    // the backlog has asked for it
	forHandover                // a peer is about to give all of its records
)

// ensureJob makes sure that a job is in the loop. It reads the manifest from disk, or fetches it
// from the peer that mentioned the job. It fails with errExpired and errErased.
func (ld *loader) ensureJob(ctx context.Context, id protocol.CID, from peer.ID) error {
	return ld.ensureJobFor(ctx, id, from, forMessage)
}

func (ld *loader) ensureJobFor(ctx context.Context, id protocol.CID, from peer.ID, why purpose) error {
	if m := ld.manifest(id); m != nil {
		return ld.checkLife(id, m)
	}
	if ld.catalog.Summary(id).Erased() {
		return errErased
	}
	if m, stored, isCataloged := ld.readCataloged(ctx, id); isCataloged {
		return ld.loadWith(id, m, stored, from, why)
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
	return ld.load(id, m, from, why)
}

// readCataloged reads a job of this region that has not changed since it was last in the loop. Its signatures were
// verified then, and checking them again would take a fifth of the time of a job that has waited.
func (ld *loader) readCataloged(ctx context.Context, id protocol.CID) (_ *protocol.Manifest, _ ledger.Batch, ok bool) {
	stored, err := ld.Ledgers.Read(ctx, id)
	if err != nil || len(stored.Facts) == 0 || ld.Ledgers.IsChanged(id) {
		return nil, ledger.Batch{}, false
	}
	doc, err := ld.Store.Get(ctx, id)
	if err != nil {
		return nil, ledger.Batch{}, false
	}
	m, err := protocol.ReadManifest(doc)
	return m, stored, err == nil && ld.Cluster.IsLocal(m.Region)
}

// load adds a job to the loop, with the records that this node's disk has of it. From has mentioned the job.
func (ld *loader) load(id protocol.CID, m *protocol.Manifest, from peer.ID, why purpose) error {
	stored, err := ld.Ledgers.Load(ld.Group.Context(), &ld.Cluster.Seen, id)
	if err != nil {
		return err
	}
	return ld.loadWith(id, m, stored, from, why)
}

// loadWith is load for a caller that has read those records.
func (ld *loader) loadWith(id protocol.CID, m *protocol.Manifest, stored ledger.Batch, from peer.ID, why purpose) error {
	// The work is not wasted if the requester gives up: its retry finds the job loaded.
	ctx := ld.Group.Context()
	if err := cmp.Or(ld.verify.CheckSubmitter(ctx, id, m, from), ld.checkLife(id, m)); err != nil {
		return err
	}
	if ld.hasCompromised(stored) && !hasEnded(id, m, stored) {
		if err := ld.deleteCompromised(ctx, id); err != nil { // the merge leaves them out
			return err
		}
	}
	if err := ld.verify.StoreInlined(ctx, stored); err != nil && ctx.Err() == nil {
		ld.Logger.Error("failed to restore the results in a ledger", "job", id, "error", err)
	}
	if from == ld.id && len(stored.Facts)+len(stored.Receipts) == 0 { // only a commit or an early start loads such a job
		why = forCommit
	}
	var isErased, loaded bool
	err := ld.do(ctx, func(now time.Time) {
		isErased = ld.catalog.Summary(id).Erased() // a collection may have run since the ledger was read
		loaded = !isErased && ld.loop.loadJob(now, id, m, stored, why)
	})
	switch {
	case err != nil:
		return fmt.Errorf("loading job %s: %w", id, err)
	case isErased:
		return errErased
	case !loaded:
		return rpc.WithCause(api.RefusedFull,
			fmt.Errorf("job %s was not accepted: this node already has %d unfinished jobs; "+
				"use another node, or wait until some of them end", id, maxJobs))
	}
	return nil
}

// loadParked loads the jobs that the backlog has asked for, in order.
func (ld *loader) loadParked(ctx context.Context, jobs []protocol.CID) {
	for _, id := range jobs {
		err := ld.ensureJobFor(ctx, id, ld.id, forTurn)
		if err != nil && ctx.Err() == nil {
			_, _ = ld.Replicas.Manifest(ctx, id, ld.Cluster.Sources(nil)) // this node's copy may be damaged
			err = ld.ensureJobFor(ctx, id, ld.id, forTurn)
		}
		if err == nil || ctx.Err() != nil {
			continue
		}
		if !errors.Is(err, errExpired) {
			ld.Logger.Warn("failed to load a waiting job; retrying later", "job", id, "error", err)
		}
		ld.loop.Post(ctx, func(time.Time) { ld.loop.parking.Failed(ld.loop.parking.at, id) })
	}
}

// loadArchived loads a job if it has ended and is not in the loop. It reports whether the job is erased instead.
func (ld *loader) loadArchived(ctx context.Context, id protocol.CID) (isErased bool) {
	if ld.manifest(id) != nil {
		return false
	}
	s := ld.catalog.Summary(id)
	if s != nil {
		ld.loadKnown(ctx, id)
	}
	return s.Erased()
}

// loadKnown loads a job that is in the catalog, and reports whether it is now in the loop.
func (ld *loader) loadKnown(ctx context.Context, id protocol.CID) bool {
	err := ld.ensureJob(ctx, id, ld.id)
	isGone := errors.Is(err, errExpired) || errors.Is(err, errErased)
	if err != nil && ctx.Err() == nil && !isGone {
		ld.Logger.Warn("failed to load a job", "job", id, "error", err)
	}
	return err == nil
}

// maxLoads bounds the attempts of withJob. A job may be parked again before the loop gets to the caller.
const maxLoads = 3

// withJob calls f in the loop if this node knows the job, and reports whether it did.
func (ld *loader) withJob(ctx context.Context, id protocol.CID, f func(now time.Time, j *job)) (found bool) {
	var isParked bool
	visit := func(now time.Time) {
		isParked = ld.loop.parking.IsParked(id)
		if j := ld.loop.jobs[id]; j != nil {
			j.used, found = now, true
			f(now, j)
		}
	}
	for loads := 0; ld.loop.Do(ctx, visit) && !found && loads < maxLoads; loads++ {
		isKnown := isParked || ld.catalog.Summary(id) != nil || ld.manifest(id) != nil
		if !isKnown || !ld.loadKnown(ctx, id) {
			break
		}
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
