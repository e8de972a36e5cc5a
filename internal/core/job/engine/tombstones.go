package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// A tombstone moves to the nodes that would hold its job, so that a node which returns after months still finds it.

// tombstonesLevel is the lowest level at which a node answers tombstonesCall.
const tombstonesLevel protocol.Level = 4

// maxTombstones bounds the tombstones in one message.
const maxTombstones = 32

// tombstonesCall gives a node some tombstones. It responds with its own that are better.
var tombstonesCall = protocol.Call[tombstonesRequest, tombstonesAnswer]{Number: 143, Name: "tombstones"}

type tombstonesRequest struct {
	Tombstones []ledger.Summary `cbor:"1,keyasint"`
}

// Bounded implements protocol.Question.
func (q tombstonesRequest) Bounded() bool { return tombstonesBounded(q.Tombstones) }

type tombstonesAnswer struct {
	protocol.Answerer
	Better []ledger.Summary `cbor:"2,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (a tombstonesAnswer) Bounded() bool { return tombstonesBounded(a.Better) }

func tombstonesBounded(all []ledger.Summary) bool {
	isMalformed := func(s ledger.Summary) bool {
		isTombstone := s.IsTombstone && s.Removed() && s.State.State.Ended()
		return !isTombstone || !s.State.Job.Defined() || !(protocol.StatusAnswer{Status: &s.State}).Bounded()
	}
	return len(all) <= maxTombstones && !slices.ContainsFunc(all, isMalformed)
}

// HandTombstones implements reconcile.Jobs.
func (e *Engine) HandTombstones(ctx context.Context, jobs []protocol.CID, to peer.ID) error {
	probed := e.Cluster.Probe(ctx, []peer.ID{to}, rpc.CallWait)[to]
	if probed == nil {
		return fmt.Errorf("node %s did not respond", to)
	}
	if !slices.Contains(probed.Capabilities().Labels, tombstonesLevel.Label()) {
		return e.handRemovals(ctx, jobs, to)
	}

	for some := range slices.Chunk(jobs, maxTombstones) {
		q := &tombstonesRequest{Tombstones: e.tombstonesOf(some)}
		a, err := rpc.Ask(ctx, e.Cluster.Wire, to, tombstonesCall, q, rpc.HoldWait)
		if err != nil {
			return err
		}
		if _, err := e.acceptTombstones(ctx, to, &tombstonesRequest{Tombstones: a.Better}); err != nil {
			return err
		}
	}
	return nil
}

// handRemovals is HandTombstones for a node of 0.6.0, which erases the jobs after its upgrade.
func (e *Engine) handRemovals(ctx context.Context, jobs []protocol.CID, to peer.ID) error {
	for _, t := range e.tombstonesOf(jobs) {
		q := &protocol.Cancel{Job: t.State.Job, Fact: *t.State.Removal}
		if a, err := rpc.Ask(ctx, e.Cluster.Wire, to, protocol.CancelCall, q, rpc.HoldWait); a == nil { // a refusal is final
			return err
		}
	}
	return nil
}

func (e *Engine) tombstonesOf(jobs []protocol.CID) (tombstones []ledger.Summary) {
	for _, id := range jobs {
		if s := e.catalog.Summary(id); s.Erased() {
			tombstones = append(tombstones, *s)
		}
	}
	return tombstones
}

// acceptTombstones is the handler of tombstonesCall. It skips the tombstones that it must refuse.
func (e *Engine) acceptTombstones(ctx context.Context, from peer.ID, q *tombstonesRequest) (*tombstonesAnswer, error) {
	a := &tombstonesAnswer{}
	for _, sent := range q.Tombstones {
		t, own := sent.Tombstone(), e.catalog.Summary(sent.State.Job)
		if own.Erased() && own.Supersedes(t) {
			a.Better = append(a.Better, *own)
		}
		isBetter := own.Erased() && t.Supersedes(own)
		if own.Removed() && !isBetter {
			continue
		}

		err := e.acceptTombstone(ctx, from, t)
		if errors.Is(err, storage.ErrFull) || errors.Is(err, context.Canceled) {
			return a, err
		}
		if err != nil {
			e.Logger.Debug("refused a tombstone", "job", t.State.Job, "peer", from, "error", err)
		}
	}
	return a, e.flush()
}

// acceptTombstone applies the removal in a tombstone. A node that has the job's ledger erases that at a later
// collection. Any other stores the tombstone, if it comes from a storing member: no manifest is left to check it against.
func (e *Engine) acceptTombstone(ctx context.Context, from peer.ID, t *ledger.Summary) error {
	id := t.State.Job
	b, err := e.verify.OpenAll(ctx, from, &protocol.Done{Job: id, Facts: []protocol.Signed{*t.State.Removal}})
	if err != nil {
		return err
	}
	m := &protocol.Manifest{Submitter: t.State.Submitter}
	if stored, err := e.Replicas.Manifest(ctx, id, nil); err == nil {
		m = stored
	}
	removal := b.Facts[0]
	if removal.Body.Kind != protocol.Removed || !e.verify.AllowsFact(m, removal.Body, removal.Vouched) {
		return errMayNotCancel
	}
	if err := e.checkLife(id, &protocol.Manifest{RunUntil: t.State.RunUntil, KeepUntil: t.KeepUntil}); err != nil {
		return err
	}

	hasLedger := e.withJob(ctx, id, func(now time.Time, j *job) { e.loop.add(now, j, b) })
	if hasLedger || !e.Cluster.HasRole(from, protocol.RoleStore) {
		return nil // the next collection ends its leases
	}
	e.noteErasure()
	stopped := e.do(ctx, func(time.Time) {
		own := e.catalog.Summary(id)
		isBetter := own.Erased() && t.Supersedes(own) && t.KeepUntil.Equal(own.KeepUntil)
		if isBetter || !e.loop.knows(id) {
			err = e.loop.erase(t)
		}
	})
	return cmp.Or(stopped, err)
}
