package retention

import (
	"context"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
)

// Receipts implements repair.Jobs.
func (p *Policy) Receipts(ctx context.Context, job protocol.CID) replica.Receipts {
	records, err := p.Ledgers.Read(ctx, job)
	if err != nil && ctx.Err() == nil {
		p.Logger.Warn("failed to read receipts", "job", job, "error", err)
	}
	receipts, _ := p.byResult(p.manifest(ctx, job), records)
	return receipts
}

// byResult returns a trusted receipt for each result that has one, and the results that only compromised
// members have computed. Those stay on the nodes that have them, but neither repair nor a drain copies them.
func (p *Policy) byResult(m *protocol.Manifest, records ledger.Batch) (trusted replica.Receipts, untrusted map[protocol.CID]bool) {
	trusted, untrusted = replica.Receipts{}, map[protocol.CID]bool{}
	for _, r := range records.Receipts {
		if ledger.Untrusted(p.Cluster, m, r.Body) {
			untrusted[r.Body.Result] = true
		} else {
			trusted[r.Body.Result] = r.Signed
		}
	}
	for result := range trusted {
		delete(untrusted, result)
	}
	return trusted, untrusted
}
