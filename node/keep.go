package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// What a node keeps of a job beside its blocks: its receipts and facts, each
// under the job's ID. A job is this node's business once it has a fact of it.
const ledgerPrefix = "ledger/"

func ledgerKey(job protocol.CID, kind string, body []byte) string {
	return ledgerPrefix + job.String() + "/" + kind + "/" + protocol.NewCID(protocol.CodecRaw, body).String()
}

// Kinds of what is kept: facts, receipts of one report together, and single receipts, as
// releases did it that wrote stores of format 1 and 2.
const (
	factKind    = "fact"
	reportKind  = "report"
	receiptKind = "receipt"
)

// receiptsOnDisk are receipts as they are kept: those of one report together, under a name
// that says which of it they are, since others of it may come later.
func receiptsOnDisk(job protocol.CID, list []openReceipt) []storage.Pair {
	var out []storage.Pair
	for len(list) > 0 {
		n := 1
		for n < len(list) && bytes.Equal(list[n].signed.Body, list[0].signed.Body) {
			n++
		}
		receipts := make(protocol.Receipts, n)
		var which uint64 // a bit for each: a report has no more than that
		for i, r := range list[:n] {
			receipts[i] = r.signed
			which |= 1 << r.signed.Index
		}
		key := fmt.Sprintf("%s/%016x", ledgerKey(job, reportKind, receipts[0].Body), which)
		out, list = append(out, storage.Pair{Key: key, Value: protocol.Encode(receipts)}), list[n:]
	}
	return out
}

// receiptsOf are the receipts under a key of a ledger, as they were written; none under
// that of a fact.
func receiptsOf(key string, value []byte) protocol.Receipts {
	var one protocol.SignedReceipt
	var all protocol.Receipts
	switch {
	case strings.Contains(key, "/"+reportKind+"/") && protocol.Decode(value, &all) == nil:
		return all
	case strings.Contains(key, "/"+receiptKind+"/") && protocol.Decode(value, &one) == nil:
		return protocol.Receipts{one}
	}
	return nil
}

// eachKept calls fn with the receipts and facts on the disk of all ledgers whose keys begin
// with prefix. They are not checked again.
func (n *Node) eachKept(ctx context.Context, prefix string, fn func(job string, r *protocol.SignedReceipt, receipt *protocol.Receipt, f *protocol.Fact)) error {
	return n.store.ListMeta(ledgerPrefix+prefix, func(key string, value []byte) error {
		job, _, _ := strings.Cut(strings.TrimPrefix(key, ledgerPrefix), "/")
		if receipts := receiptsOf(key, value); receipts != nil {
			open, _ := protocol.ReadReceipts(receipts) // what is damaged is none
			for i, r := range open {
				fn(job, &receipts[i], r, nil)
			}
			return ctx.Err()
		}
		var s protocol.Signed
		var f protocol.Fact
		if protocol.Decode(value, &s) == nil && protocol.Decode(s.Body, &f) == nil {
			fn(job, nil, nil, &f)
		}
		return ctx.Err()
	})
}

func factOnDisk(job protocol.CID, s protocol.Signed) storage.Pair {
	return storage.Pair{Key: ledgerKey(job, factKind, s.Body), Value: protocol.Encode(s)}
}

// vouchersOnDisk are receipts that say what results of a job are.
func (n *Node) vouchersOnDisk(ctx context.Context, job protocol.CID) map[protocol.CID]protocol.SignedReceipt {
	out := map[protocol.CID]protocol.SignedReceipt{}
	err := n.eachKept(ctx, job.String()+"/", func(_ string, signed *protocol.SignedReceipt, r *protocol.Receipt, _ *protocol.Fact) {
		if r != nil {
			out[r.Result] = *signed
		}
	})
	if err != nil && ctx.Err() == nil {
		n.log.Warn("receipts not read", "job", job, "error", err)
	}
	return out
}

// remembers reports whether the disk has it from somebody that a job is
// committed, or cancelled. What was refused when it came is written now, if
// the disk takes it.
func (n *Node) remembers(j *job, kind protocol.FactKind) bool {
	stated := j.plan.Ledger.Stated(kind)
	for _, s := range stated {
		if _, err := n.store.GetMeta(ledgerKey(j.plan.Job, factKind, s.Body)); err == nil {
			return true
		}
	}
	return len(stated) > 0 && n.keep(factOnDisk(j.plan.Job, stated[0]))
}

// errNotKept answers whoever asks to be told that the disk has something.
func errNotKept(what string, job protocol.CID) error {
	return fmt.Errorf("%s of job %s could not be written to this node's disk: free some space there, or ask another node", what, job)
}

// keep has the disk keep parts of ledgers: all of them, or none.
func (n *Node) keep(parts ...storage.Pair) (kept bool) {
	err := n.store.PutMetas(parts)
	if err != nil && !errors.Is(err, storage.ErrFull) { // of which the loop tells once
		n.log.Error("ledger not kept on disk", "error", err)
	}
	return err == nil
}

// keptLedger reads what the disk has of a job's ledger. What does not check is
// left out: it cannot have come from here.
func (n *Node) keptLedger(job protocol.CID) opened {
	var d protocol.Done
	d.Job = job
	_ = n.store.ListMeta(ledgerPrefix+job.String()+"/", func(key string, value []byte) error {
		if receipts := receiptsOf(key, value); receipts != nil {
			d.Receipts = append(d.Receipts, receipts...)
			return nil
		}
		var s protocol.Signed
		if protocol.Decode(value, &s) == nil {
			d.Facts = append(d.Facts, s)
		}
		return nil
	})
	o, err := n.check(&d)
	if err != nil {
		n.log.Error("ledger on disk does not check", "job", job, "error", err)
		o = n.checkEach(&d)
	}
	o.onDisk = true
	// Also if who asked about the job has given up: the ledger may be taken all the same.
	if err := n.keepResults(n.ctx, o); err != nil && n.ctx.Err() == nil {
		n.log.Error("results on disk not kept as blocks", "job", job, "error", err)
	}
	return o
}

// checkEach is check that leaves out what is bad, one by one: it costs a
// signature for each.
func (n *Node) checkEach(d *protocol.Done) opened {
	var out opened
	for _, r := range d.Receipts {
		if o, err := n.check(&protocol.Done{Job: d.Job, Receipts: []protocol.SignedReceipt{r}}); err == nil {
			out.receipts = append(out.receipts, o.receipts...)
		}
	}
	for _, f := range d.Facts {
		if o, err := n.check(&protocol.Done{Job: d.Job, Facts: []protocol.Signed{f}}); err == nil {
			out.facts = append(out.facts, o.facts...)
		}
	}
	return out
}

// resume takes up what an earlier start of this node left, once it is back in
// its mesh: alone it would take itself for every job's steward.
func (n *Node) resume() {
	defer close(n.resumed)
	jobs := n.ledgersOnDisk()
	if len(jobs) == 0 {
		return // a newcomer may look for its mesh for long
	}
	select {
	case <-n.mesh.Ready():
		n.askClocks(n.ctx, n.sources(nil))
		n.loadJobs(n.ctx, jobs)
	case <-n.ctx.Done():
	}
}

// awaitJobs waits until the jobs on this node's disk are known: who has just seen the
// node ready may ask for one at once.
func (n *Node) awaitJobs(ctx context.Context) error {
	select {
	case <-n.resumed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// loadJobs makes the jobs on this node's disk known again after a restart.
func (n *Node) loadJobs(ctx context.Context, jobs []protocol.CID) {
	for _, id := range jobs {
		doc, err := n.store.Get(ctx, id)
		if err != nil {
			continue // its manifest was never kept here
		}
		if err := n.learn(ctx, id, doc); err != nil {
			n.log.Info("job on disk not taken up", "job", id, "error", err)
		}
	}
}
