package engine

import (
	"errors"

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
	if len(j.unwritten) > 0 || !w.Ledgers.Write(records...) {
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
		for len(j.unwritten) > 0 && w.Ledgers.Write(j.unwritten[0]) {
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

// archiveJob stores the summary of an ended job whose ledger is on disk, and reports whether it did.
func (w *ledgerWriter) archiveJob(j *job) bool {
	if j.archived || len(j.unwritten) > 0 {
		return j.archived
	}
	err := w.archive.Put(j.summary(), j.coordinator.History())
	if err != nil && !errors.Is(err, storage.ErrFull) {
		w.Logger.Warn("failed to archive an ended job", "error", err)
	}
	j.archived = err == nil
	return j.archived
}

func (w *ledgerWriter) unarchive(j *job) {
	if !j.archived {
		return
	}
	j.archived = false
	if err := w.archive.Remove(j.plan.Job); err != nil {
		w.Logger.Warn("failed to remove an outdated summary", "job", j.plan.Job, "error", err)
	}
}
