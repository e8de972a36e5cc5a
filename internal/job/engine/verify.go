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
	"github.com/meshnode/meshnode/internal/job/ledger"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// verifier checks that receipts and facts come from members that may sign them, or that could when the
// mesh accepted them. Its methods may be called from any goroutine.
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

// open verifies records for which no member vouches, and stores the results that are inlined in them.
func (v verifier) open(ctx context.Context, d *protocol.Done) (ledger.Batch, error) {
	return v.openAll(ctx, "", d)
}

// openAll is like openFrom, but fails unless all the records count.
func (v verifier) openAll(ctx context.Context, from peer.ID, d *protocol.Done) (ledger.Batch, error) {
	b, err := v.openFrom(ctx, from, d)
	if err == nil && len(b.Receipts)+len(b.Facts) < len(d.Receipts)+len(d.Facts) {
		err = fmt.Errorf("%w: its signer was removed, or has lost the right to sign it", protocol.ErrReceipt)
		return ledger.Batch{}, rpc.WithCause(api.RefusedSigner, err)
	}
	return b, err
}

// openFrom verifies the records of a peer's message, and stores the results that are inlined in them. It
// fails if a signer never had the right to sign. It leaves out the records that no longer count, which an
// honest peer may hold beside those that do.
//
// The signers may be members of another region or long absent, so it asks the peer for the certificates
// that this node lacks.
func (v verifier) openFrom(ctx context.Context, from peer.ID, d *protocol.Done) (ledger.Batch, error) {
	b, err := ledger.Verify(d)
	if err != nil {
		return ledger.Batch{}, err
	}
	unknown, err := v.checkSigners(b)
	if isPeer := from != "" && from != v.id; err != nil && isPeer && v.Cluster.FetchChains(ctx, from, unknown) == nil {
		_, err = v.checkSigners(b)
	}
	if err != nil {
		return ledger.Batch{}, err
	}

	m := v.manifest(d.Job)
	b.Receipts = slices.DeleteFunc(b.Receipts, func(r ledger.Receipt) bool {
		return !v.counts(r.Body.Worker, protocol.RoleWork, from) || ledger.Untrusted(v.Cluster, m, r.Body)
	})
	b.Facts = slices.DeleteFunc(b.Facts, func(f ledger.Fact) bool { return !v.factCounts(m, f.Body, from) })
	return b, v.storeInlined(ctx, b)
}

// checkSigners fails unless the signer of each record has or had the role for it. It returns those that do not.
func (v verifier) checkSigners(b ledger.Batch) (unknown []peer.ID, err error) {
	check := func(signer peer.ID, role string, cause api.Refusal) {
		refusal := checkRole(signer, role, v.Cluster.PastRoles)
		if refusal != nil && !slices.Contains(unknown, signer) {
			unknown = append(unknown, signer)
			err = cmp.Or(err, rpc.WithCause(cause, refusal))
		}
	}
	for _, r := range b.Receipts {
		check(r.Body.Worker, protocol.RoleWork, api.RefusedSigner)
	}
	for _, f := range b.Facts {
		cause := api.RefusedSigner
		if f.Body.Kind == protocol.Final || f.Body.Kind == protocol.Failed {
			cause = api.RefusedFinal
		}
		check(f.Body.By, v.roleFor(f.Body), cause)
	}
	return unknown, err
}

// roleFor returns the role that the signer of a fact needs, or "" if that depends on the job.
func (v verifier) roleFor(f *protocol.Fact) string {
	switch {
	case byUser(f):
		return ""
	case f.Run != nil && f.Run.Kind == protocol.FailUnknown: // a coordinator signs this failure
		return protocol.RoleStore
	case f.Kind == protocol.Reopened && !slices.Contains(v.Cluster.PastRoles(f.By), protocol.RoleStore): // a worker objects too
		return protocol.RoleWork
	}
	return factRoles[f.Kind]
}

// counts reports whether a record that comes from a peer counts, given that its signer once had the role
// for it. The signer must still have that right, or the peer must vouch for the record.
func (v verifier) counts(signer peer.ID, role string, from peer.ID) bool {
	return checkRole(signer, role, v.Cluster.SignedRoles) == nil || v.vouches(from, signer)
}

// factCounts is like counts for a fact. The manifest may be nil.
func (v verifier) factCounts(m *protocol.Manifest, f *protocol.Fact, from peer.ID) bool {
	role := v.roleFor(f)
	bySubmitter := m != nil && f.By == m.Submitter
	if byUser(f) && !bySubmitter && v.wasAdmin(f.By) { // allowsFact refuses the requests of all others
		role = protocol.RoleAdmin
	}
	return v.counts(f.By, role, from)
}

// vouches reports whether a peer's word shows that the mesh held a record before its signer lost its rights.
// A date cannot show that, because the holder of the key chooses it.
//
// An honest storing member passes on only what it has accepted, and so either from a signer that it still
// trusted, or on the word of another such member. A dishonest one can already decide how any job ends.
func (v verifier) vouches(from, signer peer.ID) bool {
	return from != signer && v.Cluster.HasRole(from, protocol.RoleStore)
}

// checkSubmitter fails unless a job's submitter may submit, or could when the mesh accepted the job. Either
// the peer that mentions the job vouches for that, or this node has recorded a fact about it.
func (v verifier) checkSubmitter(ctx context.Context, id protocol.CID, m *protocol.Manifest, from peer.ID) error {
	refusal := v.Cluster.MaySubmit(m.Submitter)
	if refusal == nil || !slices.Contains(v.Cluster.PastRoles(m.Submitter), protocol.RoleSubmit) {
		return refusal
	}
	if from != v.id && v.vouches(from, m.Submitter) {
		return nil
	}
	if stored, err := v.Ledgers.Read(ctx, id); err != nil || len(stored.Facts) == 0 {
		return refusal
	}
	return nil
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

// allowsFact reports whether a fact may enter its job's ledger, and counts a refusal if not. The fact has
// passed openFrom, now or before it was stored, so a former admin's request stands.
func (v verifier) allowsFact(m *protocol.Manifest, f *protocol.Fact) bool {
	if byUser(f) && f.By != m.Submitter && !v.wasAdmin(f.By) {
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

func (v verifier) wasAdmin(id peer.ID) bool {
	return slices.Contains(v.Cluster.PastRoles(id), protocol.RoleAdmin)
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
