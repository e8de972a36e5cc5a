package ledger

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func openStore(t *testing.T) *Store {
	t.Helper()
	store, err := storage.OpenConfig(storage.Config{Dir: t.TempDir(), Volatile: true})
	jobtest.Must(t, err)
	t.Cleanup(func() { _ = store.Close() })
	return NewStore(store, slog.New(slog.DiscardHandler))
}

func write(t *testing.T, s *Store, records ...storage.Pair) {
	t.Helper()
	if !s.Write(jobtest.JobID(1), records...) {
		t.Fatal("the write failed")
	}
}

func TestLoadKeepsValidRecordsOfDamagedLedger(t *testing.T) {
	s, job := openStore(t), jobtest.JobID(1)
	key, _ := meshtest.NewKey(t)
	good, bad := jobtest.Receipt(t, key, job, protocol.Key{}), jobtest.Receipt(t, key, job, protocol.Key{Index: 1})
	bad.Sig = good.Sig
	write(t, s, ReceiptRecords(job, []Receipt{{Signed: good}, {Signed: bad}})...)
	write(t, s,
		FactRecord(job, jobtest.Fact(t, key, protocol.Fact{Job: job, Kind: protocol.Committed, Copies: 1})),
		FactRecord(job, protocol.Signed{Body: []byte("not a fact")}),
		storage.Pair{Key: recordKey(job, factKind, []byte("noise")), Value: []byte("noise")})
	b, err := s.Load(t.Context(), nil, job)
	jobtest.Must(t, err)
	if len(b.Receipts) != 1 || !bytes.Equal(b.Receipts[0].Signed.Body, good.Body) {
		t.Errorf("got %d receipts, want the valid one", len(b.Receipts))
	}
	if len(b.Facts) != 1 || b.Facts[0].Body.Kind != protocol.Committed {
		t.Errorf("got %d facts, want the commit", len(b.Facts))
	}
}

// The receipts of one report may arrive in overlapping subsets. None may overwrite another.
func TestSubsetsOfOneReportAreAllKept(t *testing.T) {
	s, job := openStore(t), jobtest.JobID(1)
	key, worker := meshtest.NewKey(t)
	receipts := make([]protocol.Receipt, protocol.MaxReceiptBatch)
	for i := range receipts {
		block := fmt.Append(nil, "result ", i)
		receipts[i] = protocol.Receipt{Job: job, Task: protocol.Key{Index: i},
			Result: protocol.NewCID(protocol.CodecRaw, block), Size: int64(len(block)), Worker: worker, Block: block}
	}
	signed, err := protocol.SignReceipts(receipts, key)
	jobtest.Must(t, err)
	want, got := map[int]bool{}, map[int]bool{}
	for _, subset := range [][]int{{0, 5, 63}, {0}, {5, 6}, {63}, {0, 6}} {
		var list []Receipt
		for _, i := range subset {
			list, want[i] = append(list, Receipt{Signed: signed[i]}), true
		}
		write(t, s, ReceiptRecords(job, list)...)
	}
	b, err := s.Load(t.Context(), nil, job)
	jobtest.Must(t, err)
	for _, r := range b.Receipts {
		got[r.Body.Task.Index] = true
	}
	if !maps.Equal(got, want) {
		t.Errorf("got the tasks %v, want %v", got, want)
	}
}

func TestDeleteRemovesOnlyOneJob(t *testing.T) {
	s, deleted, kept := openStore(t), jobtest.JobID(1), jobtest.JobID(2)
	key, _ := meshtest.NewKey(t)
	for _, job := range []protocol.CID{deleted, kept} {
		write(t, s, FactRecord(job, jobtest.Fact(t, key, protocol.Fact{Job: job, Kind: protocol.Cancelled})))
		write(t, s, ReceiptRecords(job, []Receipt{{Signed: jobtest.Receipt(t, key, job, protocol.Key{})}})...)
		jobtest.Must(t, s.Release(job, Outcome{}))
	}
	jobtest.Must(t, s.Delete(deleted))
	if jobs, err := s.Jobs(); err != nil || !slices.Equal(jobs, []protocol.CID{kept}) {
		t.Errorf("got the jobs %v, %v", jobs, err)
	}
	for job, want := range map[protocol.CID]bool{deleted: false, kept: true} {
		if _, released := s.Released(job); released != want {
			t.Errorf("job %s: released=%v, want %v", job, released, want)
		}
	}
}

func TestPruneDeletesOnlyDroppedRuns(t *testing.T) {
	s, job := openStore(t), jobtest.JobID(1)
	key, _ := meshtest.NewKey(t)
	facts := []protocol.Fact{{Kind: protocol.Committed, Copies: 1}}
	for run := range 3 {
		k := protocol.Key{Index: run}
		write(t, s, ReceiptRecords(job, []Receipt{{Signed: jobtest.Receipt(t, key, job, k)}})...)
		facts = append(facts,
			protocol.Fact{Kind: protocol.FailedRun, Run: &protocol.Failure{Task: k, Kind: protocol.FailHost}},
			protocol.Fact{Kind: protocol.Interrupted, Cut: &protocol.Interruption{Task: k}},
			protocol.Fact{Kind: protocol.Pruned, Past: &protocol.PastRuns{Before: run}})
	}
	for _, f := range facts {
		f.Job = job
		write(t, s, FactRecord(job, jobtest.Fact(t, key, f)))
	}
	jobtest.Must(t, s.Prune(t.Context(), job, protocol.PastRuns{Before: 2}))
	b, err := s.Load(t.Context(), nil, job)
	jobtest.Must(t, err)
	if len(b.Receipts) != 1 || b.Receipts[0].Body.Task.Index != 2 || len(b.Facts) != 4 {
		t.Errorf("got %d receipts and %d facts, want the commit and the records of run 2", len(b.Receipts), len(b.Facts))
	}
}
