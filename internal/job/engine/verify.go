package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/job/ledger"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// verifier checks that receipts and facts come from members that may sign them. Its methods may be
// called from any goroutine.
type verifier struct{ *deps }

// factRoles maps each kind of fact to the role that its signer needs. The right to cancel depends on
// the job; see mayCancel.
var factRoles = map[protocol.FactKind]string{
	protocol.FailedRun: protocol.RoleWork, protocol.Interrupted: protocol.RoleWork, protocol.Started: protocol.RoleStore,
	protocol.Sampled: protocol.RoleStore, protocol.Lost: protocol.RoleStore, protocol.Cleared: protocol.RoleStore,
	protocol.Committed: protocol.RoleStore, protocol.Final: protocol.RoleStore, protocol.Failed: protocol.RoleStore,
	protocol.Pruned: protocol.RoleStore, protocol.Assigned: protocol.RoleStore, protocol.Reopened: protocol.RoleStore,
}

// checkRole fails unless id is a member with the role. A valid signature is not enough, because a
// member could sign with keys that it made up.
func checkRole(id peer.ID, role string, rolesOf func(peer.ID) []string) error {
	if roles := rolesOf(id); len(roles) == 0 || role != "" && !slices.Contains(roles, role) {
		return fmt.Errorf("%w: signed by %s, which is not known to be a member with the right to sign it", protocol.ErrReceipt, id)
	}
	return nil
}

// open verifies the records of a message, and stores the results that are inlined in its receipts.
func (v verifier) open(ctx context.Context, d *protocol.Done) (ledger.Batch, error) {
	return v.openFrom(ctx, v.id, d)
}

// openFrom is like open for a peer's message. The signers may be members of another region or long
// absent, so it asks the peer for the certificates that this node lacks.
func (v verifier) openFrom(ctx context.Context, from peer.ID, d *protocol.Done) (ledger.Batch, error) {
	b, err := ledger.Verify(d)
	if err != nil {
		return ledger.Batch{}, err
	}
	if err = v.accept(ctx, b); err == nil || from == v.id {
		return b, err
	}
	if unknown := v.unknownSigners(b); len(unknown) > 0 && v.Cluster.FetchChains(ctx, from, unknown) == nil {
		err = v.accept(ctx, b)
	}
	return b, err
}

func (v verifier) accept(ctx context.Context, b ledger.Batch) error {
	for _, r := range b.Receipts {
		if err := checkRole(r.Body.Worker, protocol.RoleWork, v.Cluster.SignedRoles); err != nil {
			return rpc.WithCause(api.RefusedSigner, err)
		}
	}
	for _, f := range b.Facts {
		role, cause := factRoles[f.Body.Kind], api.RefusedSigner
		if byUser(f.Body) {
			role = ""
		} else if f.Body.Run != nil && f.Body.Run.Kind == protocol.FailUnknown { // a coordinator signs this failure
			role = protocol.RoleStore
		} else if f.Body.Kind == protocol.Reopened && !slices.Contains(v.Cluster.SignedRoles(f.Body.By), role) { // or a worker
			role = protocol.RoleWork
		}
		if f.Body.Kind == protocol.Final || f.Body.Kind == protocol.Failed {
			cause = api.RefusedFinal
		}
		if err := checkRole(f.Body.By, role, v.Cluster.SignedRoles); err != nil {
			return rpc.WithCause(cause, err)
		}
	}
	return v.storeInlined(ctx, b)
}

func (v verifier) unknownSigners(b ledger.Batch) []peer.ID {
	var ids []peer.ID
	for _, r := range b.Receipts {
		ids = append(ids, r.Body.Worker)
	}
	for _, f := range b.Facts {
		ids = append(ids, f.Body.By)
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id peer.ID) bool { return len(v.Cluster.SignedRoles(id)) > 0 })
}

// storeInlined stores the results that are inlined in receipts, unless the job has no such task.
func (v verifier) storeInlined(ctx context.Context, b ledger.Batch) error {
	var blocks []storage.Block
	for _, r := range b.Receipts {
		if m := v.manifest(r.Body.Job); r.Signed.Block != nil && (m == nil || ledger.HasTask(m, r.Body.Task)) {
			blocks = append(blocks, storage.Block{CID: r.Body.Result, Data: r.Signed.Block})
		}
	}
	if err := v.Store.PutBlocks(ctx, blocks); err != nil {
		return fmt.Errorf("storing results: %w", err)
	}
	return nil
}

// hasTask reports whether a job has a task, and counts a refusal if not.
func (v verifier) hasTask(m *protocol.Manifest, k protocol.Key) bool {
	ok := ledger.HasTask(m, k)
	if !ok {
		v.Cluster.Refuse(api.RefusedTask)
	}
	return ok
}

// allowsFact reports whether a fact may enter its job's ledger, and counts a refusal if not.
func (v verifier) allowsFact(m *protocol.Manifest, f *protocol.Fact) bool {
	if byUser(f) && !v.mayCancel(f.By, m) {
		v.Cluster.Refuse(api.RefusedCancel)
		return false
	}
	if f.Kind == protocol.Started && (!m.Early || f.By != m.Submitter) {
		v.Cluster.Refuse(api.RefusedSigner)
		return false
	}
	return f.Run == nil || v.hasTask(m, f.Run.Task)
}

// byUser reports whether a fact is a user's request, whose signer must pass mayCancel.
func byUser(f *protocol.Fact) bool {
	switch f.Kind {
	case protocol.Cancelled, protocol.Stopped, protocol.Removed:
		return true
	}
	return f.Run.IsWithdrawal()
}

func (v verifier) mayCancel(by peer.ID, m *protocol.Manifest) bool {
	return by == m.Submitter || slices.Contains(v.Cluster.SignedRoles(by), protocol.RoleAdmin)
}

// errExpired is wrapped by the refusal of any message about an expired job (rule R7).
var errExpired = errors.New("the job has expired")

// maxClockLead is how far a submitter's clock may be ahead.
const maxClockLead = 24 * time.Hour

// checkLife fails if a job has expired, or if it would have to be kept longer than any job may be.
func (v verifier) checkLife(id protocol.CID, m *protocol.Manifest) error {
	switch {
	case v.life(m) >= scheduler.Expired:
		return rpc.WithCause(api.RefusedExpired, fmt.Errorf("%w: job %s, at %s", errExpired, id, m.KeepUntil.Format(time.RFC3339)))
	case m.KeepUntil.Sub(v.Cluster.Clock.Now()) > protocol.MaxLife+maxClockLead:
		return rpc.WithCause(api.RefusedBounds, fmt.Errorf("job %s would be kept until %s, which is beyond the limit; "+
			"check the clock of the node that submitted it", id, m.KeepUntil.Format(time.RFC3339)))
	}
	return nil
}
