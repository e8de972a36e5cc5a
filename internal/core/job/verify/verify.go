// Package verify decides which receipts, facts and jobs a node accepts, by the roles that their signers have or
// had. It has no state of its own, and all methods are safe for concurrent use.
package verify

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Verifier checks that receipts and facts come from members that may sign them, or that could when the
// mesh accepted them. Every field is required.
type Verifier struct {
	Cluster *cluster.Cluster
	Store   *storage.Store
	Ledgers *ledger.Store
	// Manifest returns the manifest of a job that is in memory, or nil.
	Manifest func(job protocol.CID) *protocol.Manifest
}

// factRoles maps each kind of fact to the role that its signer needs. The right to cancel depends on
// the job; see MayCancel.
var factRoles = map[protocol.FactKind]string{
	protocol.FailedRun: protocol.RoleWork, protocol.Interrupted: protocol.RoleWork, protocol.Started: protocol.RoleStore,
	protocol.Sampled: protocol.RoleStore, protocol.Lost: protocol.RoleStore, protocol.Cleared: protocol.RoleStore,
	protocol.Committed: protocol.RoleStore, protocol.Final: protocol.RoleStore, protocol.Failed: protocol.RoleStore,
	protocol.Pruned: protocol.RoleStore, protocol.Assigned: protocol.RoleStore, protocol.Reopened: protocol.RoleStore,
}

// CheckRole fails unless id is a member with the role. A valid signature is not enough, because a
// member could sign with keys that it made up.
func CheckRole(id peer.ID, role string, rolesOf func(peer.ID) []string) error {
	if roles := rolesOf(id); len(roles) == 0 || role != "" && !slices.Contains(roles, role) {
		return fmt.Errorf("%w: signed by %s, which is not known to be a member with the right to sign it", protocol.ErrReceipt, id)
	}
	return nil
}

// Open verifies records for which no member vouches, and stores the results that are inlined in them.
func (v Verifier) Open(ctx context.Context, d *protocol.Done) (ledger.Batch, error) {
	return v.OpenAll(ctx, "", d)
}

// OpenAll is like OpenFrom, but fails unless all the records count.
func (v Verifier) OpenAll(ctx context.Context, from peer.ID, d *protocol.Done) (ledger.Batch, error) {
	b, err := v.OpenFrom(ctx, from, d)
	if err == nil && len(b.Receipts)+len(b.Facts) < len(d.Receipts)+len(d.Facts) {
		err = fmt.Errorf("%w: its signer was removed, or has lost the right to sign it", protocol.ErrReceipt)
		return ledger.Batch{}, rpc.WithCause(api.RefusedSigner, err)
	}
	return b, err
}

// OpenFrom verifies the records of a peer's message, and stores the results that are inlined in them. It
// fails if a signer never had the right to sign. It leaves out the records that no longer count, which an
// honest peer may hold beside those that do. With storage.ErrFull it still returns the verified records.
//
// The signers may be members of another region or long absent, so it asks the peer for the certificates
// that this node lacks.
func (v Verifier) OpenFrom(ctx context.Context, from peer.ID, d *protocol.Done) (ledger.Batch, error) {
	b, err := ledger.Verify(&v.Cluster.Seen, d)
	if err != nil {
		return ledger.Batch{}, err
	}
	unknown, err := v.checkSigners(b)
	if isPeer := from != "" && from != v.Cluster.ID(); err != nil && isPeer && v.Cluster.FetchChains(ctx, from, unknown) == nil {
		_, err = v.checkSigners(b)
	}
	if err != nil {
		return ledger.Batch{}, err
	}

	m := v.Manifest(d.Job)
	b.Receipts = slices.DeleteFunc(b.Receipts, func(r ledger.Receipt) bool {
		return !v.counts(r.Body.Worker, protocol.RoleWork, from) || ledger.Untrusted(v.Cluster, m, r.Body)
	})
	b.Facts = slices.DeleteFunc(b.Facts, func(f ledger.Fact) bool { return !v.FactCounts(m, f.Body, from) })
	for i, f := range b.Facts {
		b.Facts[i].Vouched = ByUser(f.Body) && v.vouches(from, f.Body.By)
	}
	return b, v.StoreInlined(ctx, b)
}

// checkSigners fails unless the signer of each record has or had the role for it. It returns those that do not.
func (v Verifier) checkSigners(b ledger.Batch) (unknown []peer.ID, err error) {
	check := func(signer peer.ID, role string, cause api.Refusal) {
		refusal := CheckRole(signer, role, v.Cluster.PastRoles)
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
func (v Verifier) roleFor(f *protocol.Fact) string {
	switch {
	case ByUser(f):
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
func (v Verifier) counts(signer peer.ID, role string, from peer.ID) bool {
	return CheckRole(signer, role, v.Cluster.SignedRoles) == nil || v.vouches(from, signer)
}

// FactCounts is like counts for a fact. The manifest may be nil.
func (v Verifier) FactCounts(m *protocol.Manifest, f *protocol.Fact, from peer.ID) bool {
	role := v.roleFor(f)
	bySubmitter := m != nil && f.By == m.Submitter
	if ByUser(f) && !bySubmitter && v.wasAdmin(f.By) { // AllowsFact refuses the requests of all others
		role = protocol.RoleAdmin
	}
	return v.counts(f.By, role, from)
}

// vouches reports whether a peer's word shows that the mesh held a record before its signer lost its rights.
// A date cannot show that, because the holder of the key chooses it.
//
// An honest storing member passes on only what it has accepted, and so either from a signer that it still
// trusted, or on the word of another such member. A dishonest one can already decide how any job ends.
func (v Verifier) vouches(from, signer peer.ID) bool {
	return from != signer && v.Cluster.HasRole(from, protocol.RoleStore)
}

// CheckSubmitter fails unless a job's submitter may submit, or could when the mesh accepted the job. Either
// the peer that mentions the job vouches for that, or this node has recorded a fact about it.
func (v Verifier) CheckSubmitter(ctx context.Context, id protocol.CID, m *protocol.Manifest, from peer.ID) error {
	refusal := v.Cluster.MaySubmit(m.Submitter)
	if refusal == nil || !slices.Contains(v.Cluster.PastRoles(m.Submitter), protocol.RoleSubmit) {
		return refusal
	}
	if from != v.Cluster.ID() && v.vouches(from, m.Submitter) {
		return nil
	}
	if stored, err := v.Ledgers.Read(ctx, id); err != nil || len(stored.Facts) == 0 {
		return refusal
	}
	return nil
}

// StoreInlined stores the results that are inlined in receipts, unless the job has no such task.
func (v Verifier) StoreInlined(ctx context.Context, b ledger.Batch) error {
	var blocks []storage.Block
	for _, r := range b.Receipts {
		if m := v.Manifest(r.Body.Job); r.Signed.Block != nil && (m == nil || ledger.HasTask(m, r.Body.Task)) {
			blocks = append(blocks, storage.Block{CID: r.Body.Result, Data: r.Signed.Block})
		}
	}
	if err := v.Store.PutBlocks(ctx, blocks); err != nil {
		return fmt.Errorf("storing results: %w", err)
	}
	return nil
}

// HasTask reports whether a job has a task, and counts a refusal if not.
func (v Verifier) HasTask(m *protocol.Manifest, k protocol.Key) bool {
	ok := ledger.HasTask(m, k)
	if !ok {
		v.Cluster.Refuse(api.RefusedTask)
	}
	return ok
}

// AllowsFact reports whether a fact may enter its job's ledger, and counts a refusal if not. The fact has
// passed OpenFrom, now or before it was stored, so a former admin's request stands.
//
// WasAccepted means that this node or a storing member has allowed the fact before. The request of another machine
// of the job's owner then stands too, although that machine may since have been stolen or given away.
func (v Verifier) AllowsFact(m *protocol.Manifest, f *protocol.Fact, wasAccepted bool) bool {
	owners := v.Cluster.People()
	isOwners := owners.ActsFor(f.By, m.Submitter) || wasAccepted && owners.MayHaveActedFor(f.By, m.Submitter)
	if ByUser(f) && !isOwners && !v.wasAdmin(f.By) {
		v.Cluster.Refuse(api.RefusedCancel)
		return false
	}
	if f.Kind == protocol.Started && (!m.Early || f.By != m.Submitter) {
		v.Cluster.Refuse(api.RefusedSigner)
		return false
	}
	return f.Run == nil || v.HasTask(m, f.Run.Task)
}

// ByUser reports whether a fact is a user's request, whose signer must pass MayCancel.
func ByUser(f *protocol.Fact) bool {
	switch f.Kind {
	case protocol.Cancelled, protocol.Stopped, protocol.Removed, protocol.Resolved:
		return true
	}
	return f.Run.IsWithdrawal()
}

// MayCancel reports whether a member may cancel, stop or remove a job.
func (v Verifier) MayCancel(by peer.ID, m *protocol.Manifest) bool {
	return v.Cluster.ActsFor(by, m.Submitter) || slices.Contains(v.Cluster.SignedRoles(by), protocol.RoleAdmin)
}

func (v Verifier) wasAdmin(id peer.ID) bool {
	return slices.Contains(v.Cluster.PastRoles(id), protocol.RoleAdmin)
}
