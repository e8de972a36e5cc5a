package ledger

import (
	"context"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Prune deletes the records of the runs that a schedule has dropped, and with them this node's reason to
// keep their logs and files. The fact that drops them must be on disk already.
func (s *Store) Prune(ctx context.Context, job protocol.CID, past protocol.PastRuns) error {
	return s.store.ListMeta(jobPrefix(job), func(key string, value []byte) error {
		if ctx.Err() != nil || !isSuperseded(key, value, past) {
			return ctx.Err()
		}
		return s.store.DeleteMeta(key)
	})
}

// isSuperseded reports whether a record concerns only dropped runs.
func isSuperseded(key string, value []byte, past protocol.PastRuns) bool {
	if strings.Contains(key, "/"+reportKind+"/") {
		var report protocol.Receipts
		if protocol.Decode(value, &report) != nil {
			return false
		}
		receipts, err := protocol.ReadReceipts(report)
		isKept := func(r *protocol.Receipt) bool { return !past.Covers(r.Task) }
		return err == nil && !slices.ContainsFunc(receipts, isKept)
	}
	var signed protocol.Signed
	var fact protocol.Fact
	return protocol.Decode(value, &signed) == nil && protocol.Decode(signed.Body, &fact) == nil && past.Supersedes(&fact)
}
