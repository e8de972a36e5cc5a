// Package ledger keeps the records of jobs on a node's disk.
//
// A job's ledger is its signed receipts and facts; [Store] reads and writes them. Every write marks its job as
// changed, until package catalog has described the job again. A node that starts loads only the marked jobs. All
// methods are safe for concurrent use.
package ledger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Prefixes of keys in the store's metadata. The job's ID follows.
const (
	ledgerPrefix   = "ledger/"
	releasedPrefix = "released/"
	changedPrefix  = "changed/"
)

// The kinds of records in a ledger.
const (
	factKind    = "fact"
	reportKind  = "report"  // receipts that share a signature
	receiptKind = "receipt" // a single receipt, in store formats 1 and 2

	receiptKindsPrefix = "re" // of the last two
)

// Store reads and writes ledgers.
type Store struct {
	store *storage.Store
	log   *slog.Logger
}

// NewStore returns the ledgers in a block store.
func NewStore(store *storage.Store, log *slog.Logger) *Store { return &Store{store, log} }

func jobPrefix(job protocol.CID) string { return ledgerPrefix + job.String() + "/" }

func recordKey(job protocol.CID, kind string, body []byte) string {
	return jobPrefix(job) + kind + "/" + protocol.NewCID(protocol.CodecRaw, body).String()
}

// FactRecord returns the stored form of a fact.
func FactRecord(job protocol.CID, fact protocol.Signed) storage.Pair {
	return storage.Pair{Key: recordKey(job, factKind, fact.Body), Value: protocol.Encode(fact)}
}

// ReceiptRecords returns the stored form of receipts. Consecutive receipts of one report share a
// record. Its key says which they are, because the rest of the report may arrive later.
func ReceiptRecords(job protocol.CID, list []Receipt) []storage.Pair {
	var out []storage.Pair
	for len(list) > 0 {
		var receipts protocol.Receipts
		var indexes uint64 // a report has at most 64 receipts
		for _, r := range list {
			if !bytes.Equal(r.Signed.Body, list[0].Signed.Body) {
				break
			}
			receipts, indexes = append(receipts, r.Signed), indexes|1<<r.Signed.Index
		}
		key := fmt.Sprintf("%s/%016x", recordKey(job, reportKind, receipts[0].Body), indexes)
		out, list = append(out, storage.Pair{Key: key, Value: protocol.Encode(receipts)}), list[len(receipts):]
	}
	return out
}

// ChangeMark returns the record that marks a job as changed.
func ChangeMark(job protocol.CID) storage.Pair {
	return storage.Pair{Key: changedPrefix + job.String()}
}

// Write stores all of a job's records or none, and reports which.
func (s *Store) Write(job protocol.CID, records ...storage.Pair) bool {
	err := s.store.PutMetas(append(slices.Clip(records), ChangeMark(job)))
	if err != nil && !errors.Is(err, storage.ErrFull) { // the engine logs a full disk once
		s.log.Error("failed to write a ledger", "error", err)
	}
	return err == nil
}

// WriteAny makes sure that one of some equivalent facts is on disk, and reports whether it is.
func (s *Store) WriteAny(job protocol.CID, facts []protocol.Signed) bool {
	for _, f := range facts {
		if _, err := s.store.GetMeta(recordKey(job, factKind, f.Body)); err == nil {
			return true
		}
	}
	return len(facts) > 0 && s.Write(job, FactRecord(job, facts[0]))
}

// scan calls one of two functions with each record of a ledger that decodes.
func (s *Store) scan(ctx context.Context, job protocol.CID, receipts func(protocol.Receipts), fact func(protocol.Signed)) error {
	return s.store.ListMeta(jobPrefix(job), func(key string, value []byte) error {
		var signed protocol.Signed
		if report := decodeReceipts(key, value); report != nil {
			receipts(report)
		} else if protocol.Decode(value, &signed) == nil {
			fact(signed)
		}
		return ctx.Err()
	})
}

// Read returns a job's ledger without verifying signatures. It skips damaged records.
func (s *Store) Read(ctx context.Context, job protocol.CID) (Batch, error) {
	var b Batch
	err := s.scan(ctx, job, func(signed protocol.Receipts) {
		receipts, _ := protocol.ReadReceipts(signed)
		for i, r := range receipts {
			b.Receipts = append(b.Receipts, Receipt{Signed: signed[i], Body: r})
		}
	}, func(signed protocol.Signed) {
		if f := new(protocol.Fact); protocol.Decode(signed.Body, f) == nil {
			b.Facts = append(b.Facts, Fact{Signed: signed, Body: f})
		}
	})
	return b, err
}

// Load returns the records of a job's ledger whose signatures are valid. Seen may be nil.
func (s *Store) Load(ctx context.Context, seen *protocol.Seen, job protocol.CID) (Batch, error) {
	d := &protocol.Done{Job: job}
	err := s.scan(ctx, job,
		func(r protocol.Receipts) { d.Receipts = append(d.Receipts, r...) },
		func(f protocol.Signed) { d.Facts = append(d.Facts, f) })
	if err != nil {
		return Batch{}, fmt.Errorf("reading the ledger of job %s: %w", job, err)
	}
	b, err := Verify(seen, d)
	if err != nil {
		s.log.Error("a ledger on disk is damaged; keeping its valid records", "job", job, "error", err)
		b = verifyEach(d)
	}
	return b, nil
}

// Receipts returns a receipt for each result of a job that has one on disk.
func (s *Store) Receipts(ctx context.Context, job protocol.CID) map[protocol.CID]protocol.SignedReceipt {
	out := map[protocol.CID]protocol.SignedReceipt{}
	err := s.store.ListMeta(jobPrefix(job)+receiptKindsPrefix, func(key string, value []byte) error {
		signed := decodeReceipts(key, value)
		receipts, _ := protocol.ReadReceipts(signed) // a damaged record is skipped
		for i, r := range receipts {
			out[r.Result] = signed[i]
		}
		return ctx.Err()
	})
	if err != nil && ctx.Err() == nil {
		s.log.Warn("failed to read receipts", "job", job, "error", err)
	}
	return out
}

// IsChanged reports whether a job is marked as changed, or may be.
func (s *Store) IsChanged(job protocol.CID) bool {
	_, err := s.store.GetMeta(ChangeMark(job).Key)
	return !errors.Is(err, storage.ErrNotFound)
}

// Jobs returns the jobs that have any record on disk.
func (s *Store) Jobs() ([]protocol.CID, error) { return s.jobsUnder(ledgerPrefix) }

// Changed returns the jobs that are marked as changed.
func (s *Store) Changed() ([]protocol.CID, error) { return s.jobsUnder(changedPrefix) }

func (s *Store) jobsUnder(prefix string) ([]protocol.CID, error) {
	var out []protocol.CID
	last := ""
	err := s.store.ListMeta(prefix, func(key string, _ []byte) error {
		text, _, _ := strings.Cut(strings.TrimPrefix(key, prefix), "/")
		if text == last { // the keys of a job are adjacent
			return nil
		}
		last = text
		if id, err := protocol.ParseCID(text); err == nil {
			out = append(out, id)
		}
		return nil
	})
	return out, err
}

// Delete removes a job's ledger.
func (s *Store) Delete(job protocol.CID) error {
	keys, err := s.Keys(job)
	if err != nil {
		return err
	}
	return s.store.UpdateMetas(keys, nil)
}

// Keys returns the keys that Delete deletes.
func (s *Store) Keys(job protocol.CID) ([]string, error) {
	keys := []string{releasedPrefix + job.String(), ChangeMark(job).Key}
	err := s.store.ListMeta(jobPrefix(job), func(key string, _ []byte) error {
		keys = append(keys, key)
		return nil
	})
	return keys, err
}

// Outcome is what the result of a job consists of.
type Outcome struct {
	Parts []protocol.CID `cbor:"1,keyasint"` // each is held as a whole DAG
	Joins []protocol.CID `cbor:"2,keyasint"` // the blocks that link the parts, each held by itself
	// Memoized says that intermediate results are kept too, because later jobs may reuse them.
	Memoized bool `cbor:"3,keyasint,omitempty"`
}

// Release records that this node needs to keep only the outcome of a job.
func (s *Store) Release(job protocol.CID, o Outcome) error {
	return s.store.PutMeta(releasedPrefix+job.String(), protocol.Encode(o))
}

// Retain undoes Release for a job that is open again.
func (s *Store) Retain(job protocol.CID) error {
	return s.store.DeleteMeta(releasedPrefix + job.String())
}

// Released returns the outcome that was passed to Release.
func (s *Store) Released(job protocol.CID) (o Outcome, ok bool) {
	value, err := s.store.GetMeta(releasedPrefix + job.String())
	ok = err == nil && protocol.Decode(value, &o) == nil
	return o, ok
}
