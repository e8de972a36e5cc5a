package ledger

import (
	"context"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Revocations says which members were removed; see cluster.Membership.
type Revocations interface {
	Revoked(peer.ID) (removed, compromised bool)
}

// Compromised reports whether a member that was removed as compromised has signed a receipt. An open job
// counts no such receipt, not even that of a concat task: nothing checks that its result links its inputs.
func Compromised(members Revocations, r *protocol.Receipt) bool {
	_, compromised := members.Revoked(r.Worker)
	return compromised
}

// Untrusted reports whether a receipt is not passed on even if its job has ended, because a compromised member
// has computed its result. That exempts concat tasks, whose receipts lead from the job's root, which is
// fixed by then, to the results of others. The manifest may be nil, and then no task is known to be one.
func Untrusted(members Revocations, m *protocol.Manifest, r *protocol.Receipt) bool {
	if !Compromised(members, r) {
		return false
	}
	onlyLinks := m != nil && HasTask(m, r.Task) && m.Stages[r.Task.Stage].Kind == protocol.ConcatStage
	return !onlyLinks
}

// DeleteReceipts deletes the records of a job that have a matching receipt.
func (s *Store) DeleteReceipts(ctx context.Context, job protocol.CID, match func(*protocol.Receipt) bool) error {
	return s.store.ListMeta(jobPrefix(job), func(key string, value []byte) error {
		receipts, _ := protocol.ReadReceipts(decodeReceipts(key, value)) // a damaged record has none
		if ctx.Err() != nil || !slices.ContainsFunc(receipts, match) {
			return ctx.Err()
		}
		return s.store.DeleteMeta(key)
	})
}

// decodeReceipts returns the receipts in a stored record, or nil if it is a fact or is damaged.
func decodeReceipts(key string, value []byte) protocol.Receipts {
	var report protocol.Receipts
	var single protocol.SignedReceipt
	switch {
	case strings.Contains(key, "/"+reportKind+"/") && protocol.Decode(value, &report) == nil:
		return report
	case strings.Contains(key, "/"+receiptKind+"/") && protocol.Decode(value, &single) == nil:
		return protocol.Receipts{single}
	}
	return nil
}
