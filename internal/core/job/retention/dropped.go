package retention

import (
	"context"
	"sync"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
)

// CatchUp implements repair.Jobs. A draining node coordinates nothing, so it is not sent the fact with
// which a schedule drops its old runs, and may miss a removal. If no node answers, nothing changes.
func (p *Policy) CatchUp(ctx context.Context, job protocol.CID) (isRemoved bool) {
	asking, cancel := context.WithTimeout(ctx, lookupsWait)
	defer cancel()
	st, err := p.Lookup(asking, job)
	if err != nil {
		p.Logger.Debug("failed to ask what a job still needs", "job", job, "error", err)
		return false
	}
	p.reported.add(job, st.Schedule.Dropped)
	if st.Removal != nil {
		p.applyRemoval(ctx, st)
	}
	return st.Removal != nil
}

// droppedRuns remembers the runs that coordinators have reported as dropped. They only grow, and only
// schedules have an entry.
type droppedRuns struct {
	mu    sync.Mutex
	byJob map[protocol.CID]protocol.PastRuns
}

func (d *droppedRuns) add(job protocol.CID, past protocol.PastRuns) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if past.Before <= d.byJob[job].Before {
		return
	}
	if d.byJob == nil {
		d.byJob = map[protocol.CID]protocol.PastRuns{}
	}
	d.byJob[job] = past
}

func (d *droppedRuns) of(job protocol.CID) protocol.PastRuns {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.byJob[job]
}

// readLedger returns a job's records on disk, with those of dropped runs apart. The disk has such records
// until it is pruned, and again if one arrives with a copy.
func (p *Policy) readLedger(ctx context.Context, job protocol.CID) (kept, dropped ledger.Batch, err error) {
	all, err := p.Ledgers.Read(ctx, job)
	past := p.reported.of(job)
	for _, f := range all.Facts {
		if f.Body.Past != nil && f.Body.Past.Before > past.Before {
			past = *f.Body.Past
		}
	}
	if past.Before == 0 {
		return all, dropped, err
	}
	for _, r := range all.Receipts {
		if past.Covers(r.Body.Task) {
			dropped.Receipts = append(dropped.Receipts, r)
		} else {
			kept.Receipts = append(kept.Receipts, r)
		}
	}
	for _, f := range all.Facts {
		if past.Supersedes(f.Body) {
			dropped.Facts = append(dropped.Facts, f)
		} else {
			kept.Facts = append(kept.Facts, f)
		}
	}
	return kept, dropped, err
}
