package scheduler

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// TestTooManyReceipts checks that the limit on a task's receipts does not make a merge depend on
// their order, and that a lost result is found again even if the ledger is full.
func TestTooManyReceipts(t *testing.T) {
	m := simManifest(1, 0, false)
	job := protocol.NewCID(protocol.CodecDagCBOR, []byte("job"))
	receipt := func(took int) (protocol.SignedReceipt, *protocol.Receipt) {
		r := &protocol.Receipt{
			Job: job, Inputs: protocol.InputsDigest(0, []protocol.CID{simSplits}),
			Result: protocol.NewCID(protocol.CodecRaw, nil), Took: time.Duration(took), Worker: peer.ID(fmt.Sprintf("%03d", took)),
		}
		return protocol.SignedReceipt{Body: protocol.Encode(r)}, r
	}
	up, down := NewPlan(job, m), NewPlan(job, m)
	for i := range 2 * maxReceiptsPerTask {
		up.AddReceipt(receipt(i))
		down.AddReceipt(receipt(2*maxReceiptsPerTask - 1 - i))
	}
	if len(up.Ledger.tasks.get(protocol.Key{}).receipts) != maxReceiptsPerTask || !same(up.Ledger, down.Ledger) {
		t.Fatalf("%d and %d receipts, and not the same", len(up.Ledger.tasks.get(protocol.Key{}).receipts), len(down.Ledger.tasks.get(protocol.Key{}).receipts))
	}
	up.Lose(protocol.Key{})
	up.AddReceipt(receipt(0)) // a duplicate proves nothing
	if !up.at(protocol.Key{}).lost {
		t.Fatal("a repeated receipt brought a lost result back")
	}
	up.AddReceipt(receipt(100))
	if up.at(protocol.Key{}).lost {
		t.Fatal("a lost result that was computed again stays lost")
	}
}

func same(a, b *Ledger) bool {
	ra, fa := a.Everything()
	rb, fb := b.Everything()
	if len(ra) != len(rb) || len(fa) != len(fb) {
		return false
	}
	for i := range ra {
		if !bytes.Equal(ra[i].Body, rb[i].Body) {
			return false
		}
	}
	for i := range fa {
		if !bytes.Equal(fa[i].Body, fb[i].Body) {
			return false
		}
	}
	return true
}

// TestLedgerCounts compares a ledger's counters with its contents while new receipts evict others.
func TestLedgerCounts(t *testing.T) {
	job := protocol.NewCID(protocol.CodecDagCBOR, []byte("job"))
	l := NewPlan(job, simManifest(3, 0, false)).Ledger
	rng := rand.New(rand.NewPCG(1, 2))
	results := make([]protocol.CID, 5)
	for i := range results {
		results[i] = protocol.NewCID(protocol.CodecRaw, []byte{byte(i)})
	}
	for range 500 {
		r := &protocol.Receipt{
			Job: job, Task: protocol.Key{Index: rng.IntN(3)}, Result: results[rng.IntN(len(results))],
			Took: time.Duration(rng.IntN(1000)), Worker: peer.ID(fmt.Sprintf("%03d", rng.IntN(12))),
		}
		signed := protocol.SignedReceipt{Body: protocol.Encode(r)}
		if rng.IntN(2) == 0 {
			signed.Block = []byte("rides")
		}
		l.AddReceipt(signed, r)
		workers, vouched := map[peer.ID]int{}, map[protocol.CID]bool{}
		l.tasks.each(func(_ protocol.Key, rec *record) {
			for i, e := range rec.receipts {
				if i == 0 {
					workers[e.open.Worker]++
				}
				vouched[e.open.Result] = vouched[e.open.Result] || e.signed.Block != nil
			}
		})
		if got := l.workers(); !maps.Equal(got, workers) {
			t.Fatalf("counted %v, holds %v", got, workers)
		}
		if got := l.Vouched(results); !maps.Equal(got, vouched) {
			t.Fatalf("vouches for %v, holds %v", got, vouched)
		}
	}
}
