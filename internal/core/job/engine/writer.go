package engine

import (
	"errors"

	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// ledgerWriter stores the ledgers and the summaries of the loop's jobs. The loop owns it.
//
// Records that a full disk refuses wait with their job, and are retried in order. A job's summary is
// removed before a new record is written, and no summary is stored while records wait. A summary on
// disk is therefore never behind its ledger, unless its removal has failed.
type ledgerWriter struct {
	*deps
	unwritten bool // a job may have records that the disk refused
}

// write stores new records, or queues them in order if the disk refuses.
func (w *ledgerWriter) write(j *job, b ledger.Batch) {
	records := ledger.ReceiptRecords(j.plan.Job, b.Receipts)
	for _, f := range b.Facts {
		records = append(records, ledger.FactRecord(j.plan.Job, f.Signed))
	}
	if len(records) == 0 {
		return
	}
	w.unarchive(j) // first, so that a crash cannot leave a stale summary
	for _, r := range b.Receipts {
		if r.Unstored {
			j.unstored = append(j.unstored, storage.Block{CID: r.Body.Result, Data: r.Signed.Block})
		}
	}

	mustWait := len(j.unwritten) > 0 || len(j.unstored) > 0
	if mustWait || !w.Ledgers.Write(j.plan.Job, records...) {
		j.unwritten = append(j.unwritten, records...)
		w.unwritten = true
	}
}

// retry writes the records that the disk refused earlier, as far as it takes them now.
func (w *ledgerWriter) retry(jobs map[protocol.CID]*job) {
	if !w.unwritten {
		return
	}
	w.unwritten = false
	for _, j := range jobs {
		if len(j.unstored) > 0 && w.Store.PutBlocks(w.Group.Context(), j.unstored) != nil {
			w.unwritten = true
			continue
		}
		j.unstored = nil
		for len(j.unwritten) > 0 && w.Ledgers.Write(j.plan.Job, j.unwritten[0]) {
			j.unwritten = j.unwritten[1:]
		}
		if len(j.unwritten) > 0 {
			w.unwritten = true
		}
	}
}

// durable reports whether a fact of the given kind is on disk. It retries a write that failed.
func (w *ledgerWriter) durable(j *job, kind protocol.FactKind) bool {
	return w.Ledgers.WriteAny(j.plan.Job, j.plan.Ledger.Stated(kind))
}

// archiveEnded stores the summaries of the ended jobs that have none, and whose ledgers are on disk.
func (w *ledgerWriter) archiveEnded(jobs map[protocol.CID]*job) {
	var entries []catalog.Entry
	for _, j := range jobs {
		if j.ended && !j.archived && len(j.unwritten) == 0 {
			entries = append(entries, w.entryOf(j))
		}
	}
	if len(entries) == 0 {
		return
	}

	if err := w.catalog.Put(entries...); err != nil {
		if !errors.Is(err, storage.ErrFull) {
			w.Logger.Warn("failed to archive ended jobs", "error", err)
		}
		return
	}
	for _, e := range entries {
		jobs[e.Job].archived = true
		jobs[e.Job].hasRow = false
	}
}

func (w *ledgerWriter) unarchive(j *job) {
	if !j.archived {
		return
	}
	j.archived = false
	if err := w.catalog.Retract(j.plan.Job, j.plan.Manifest.KeepUntil); err != nil {
		w.Logger.Warn("failed to remove an outdated summary", "job", j.plan.Job, "error", err)
	}
}
