package engine

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// This file describes jobs to the catalog and to repair. Package reconcile restores the copies of a self-contained job,
// such as a durable call with a small value. Only other jobs take memory in repair.

// hasNoInputs reports whether a job reads nothing but a small table of empty splits.
func hasNoInputs(m *protocol.Manifest) bool {
	closure := m.Closure()
	hasOnlyTable := len(closure) == 1 && closure[0] == m.Stages[0].Splits
	return hasOnlyTable && m.Bytes == 0 && m.Tasks() <= protocol.MaxReceiptBatch
}

// noteResults records the results of new receipts, while they may all be contained in receipts.
func (j *job) noteResults(receipts []ledger.Receipt) {
	for _, r := range receipts {
		onlyLinks := j.plan.Manifest.Stages[r.Body.Task.Stage].Kind == protocol.ConcatStage
		isOneBlock := onlyLinks || r.Body.Result.Codec() == protocol.CodecRaw
		if !isOneBlock || len(j.results) == protocol.MaxReceiptBatch {
			j.hasOtherData = true
		}
		if !j.hasOtherData {
			j.results = append(j.results, r.Body.Result)
		}
	}
}

// isSelfContained implements catalog.Row.IsSelfContained.
func (j *job) isSelfContained() bool {
	m, end := j.plan.Manifest, j.plan.Ended()
	keepsMore := m.Record.Defined() || m.Policy.Memo || m.Traits().Scripts
	hasData := j.hasLogs || j.hasOtherData || m.Secrets != nil
	if keepsMore || hasData {
		return false
	}
	isInline := j.plan.Ledger.Vouched(j.results)
	if slices.ContainsFunc(j.results, func(result protocol.CID) bool { return !isInline[result] }) {
		return false
	}
	switch {
	case !j.fitsOneMessage():
		return false
	case end == nil:
		return j.hasNoInputs && len(j.results) == 0
	case end.Kind != protocol.Final:
		return j.hasNoInputs
	}
	return j.outcome() != nil && (j.hasNoInputs || !end.Voidable())
}

// fitsOneMessage reports whether Engine.Pack can return the job.
func (j *job) fitsOneMessage() bool {
	const roomForTable = 16 << 10 // and for the manifest's signature
	hasShortLedger := j.plan.Ledger.Len() <= protocol.MaxReceiptBatch
	return hasShortLedger && len(protocol.Encode(j.plan.Manifest)) <= protocol.MaxSent-roomForTable
}

// lacksResult reports whether a job has a result that this node's receipts do not describe.
func (j *job) lacksResult() bool {
	isRemoved := j.plan.Ledger.Fact(protocol.Removed) != nil
	isFinal := j.ended && j.plan.Ended().Kind == protocol.Final
	return isFinal && !isRemoved && j.outcome() == nil
}

// row returns the row of an open job, without its place.
func (j *job) row(now time.Time) catalog.Row {
	r := catalog.Row{JobBrief: j.brief(now), KeepUntil: j.plan.Manifest.KeepUntil, Copies: j.plan.Manifest.Copies}
	j.describeData(&r)
	return r
}

func (j *job) describeData(r *catalog.Row) {
	r.IsSelfContained = j.isSelfContained()
	if r.IsSelfContained && j.hasNoInputs {
		r.Roots = slices.Compact(slices.Sorted(slices.Values(append(j.plan.Manifest.Closure(), j.results...))))
	}
}

// entryOf returns the entry of an ended job.
func (d *deps) entryOf(j *job) catalog.Entry {
	e := catalog.EntryOf(j.summary())
	e.History = j.coordinator.History()
	e.IsRemote = !d.Cluster.IsLocal(j.home)
	j.describeData(&e.Row)
	return e
}

// trackOpen has repair keep the last copies of an open job's data.
func (l *loop) trackOpen(j *job) {
	if !j.isTracked {
		j.isTracked = true
		copies := min(2, len(l.Cluster.Storing()))
		l.Repair.Track(scheduler.RepairGroup{Key: string(j.plan.Job), Copies: copies, Since: j.opened, Growing: true})
	}
}

// trackEnded tells repair that an ended job's data had some copies at a time, or with 0 that it may have changed.
func (l *loop) trackEnded(j *job, copies int, since time.Time) {
	if j.isSelfContained() {
		l.untrack(j)
		return
	}
	j.isTracked = true
	l.Repair.Track(endedGroup(j.plan.Job, l.Cluster.IsLocal(j.home), j.plan.Manifest.Copies, copies, since))
}

// untrack makes repair forget a job, which may have been tracked before it was loaded.
func (l *loop) untrack(j *job) {
	if j.isTracked || !j.hasNoInputs {
		l.Repair.Forget(j.plan.Job)
	}
	j.isTracked = false
}

// endedGroup describes an ended job to repair. Only the job's own region restores its copies.
func endedGroup(id protocol.CID, isLocal bool, want, copies int, since time.Time) scheduler.RepairGroup {
	g := scheduler.RepairGroup{Key: string(id), Copies: copies, Since: since}
	if isLocal {
		g.Want, g.Ledger = want, true
	}
	return g
}

// groupOf describes a job that the node has found in its catalog.
func groupOf(r *catalog.Row) scheduler.RepairGroup {
	if r.Phase == protocol.PhaseOpen {
		return scheduler.RepairGroup{Key: string(r.Job), Growing: true}
	}
	return endedGroup(r.Job, !r.IsRemote, r.Copies, 0, time.Time{})
}
