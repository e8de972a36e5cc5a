package ledger

import (
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/meshnode/meshnode/protocol"
)

// Batch is a set of decoded receipts and facts of one job.
type Batch struct {
	Receipts []Receipt
	Facts    []Fact
}

// Append adds the records of another batch.
func (b *Batch) Append(more Batch) {
	b.Receipts = append(b.Receipts, more.Receipts...)
	b.Facts = append(b.Facts, more.Facts...)
}

// Receipt is a receipt in its signed and decoded forms.
type Receipt struct {
	Signed protocol.SignedReceipt
	Body   *protocol.Receipt
	// Unstored means that a full store has refused the result that is inlined in the receipt.
	Unstored bool
}

// Fact is a fact in its signed and decoded forms.
type Fact struct {
	Signed protocol.Signed
	Body   *protocol.Fact
	// Vouched means that a storing member has accepted the fact before, and has passed it on.
	Vouched bool
}

// Verify decodes the records of a message and checks their signatures. It does not check that the
// signers are members. Seen may be nil.
func Verify(seen *protocol.Seen, d *protocol.Done) (Batch, error) {
	wrongJob := func() error { return fmt.Errorf("%w: it belongs to another job", protocol.ErrReceipt) }
	receipts, err := seen.OpenReceipts(d.Receipts)
	if err != nil {
		return Batch{}, err
	}
	var b Batch
	for i, r := range receipts {
		if r.Job != d.Job {
			return Batch{}, wrongJob()
		}
		b.Receipts = append(b.Receipts, Receipt{Signed: d.Receipts[i], Body: r})
	}
	for _, signed := range d.Facts {
		f, err := seen.OpenFact(signed)
		if err != nil {
			return Batch{}, err
		}
		if f.Job != d.Job {
			return Batch{}, wrongJob()
		}
		b.Facts = append(b.Facts, Fact{Signed: signed, Body: f})
	}
	return b, nil
}

// verifyEach is like Verify but skips invalid records, at the cost of a signature check for each.
func verifyEach(d *protocol.Done) Batch {
	var out Batch
	for r := range slices.Chunk(d.Receipts, 1) {
		b, _ := Verify(nil, &protocol.Done{Job: d.Job, Receipts: r})
		out.Receipts = append(out.Receipts, b.Receipts...)
	}
	for f := range slices.Chunk(d.Facts, 1) {
		b, _ := Verify(nil, &protocol.Done{Job: d.Job, Facts: f})
		out.Facts = append(out.Facts, b.Facts...)
	}
	return out
}

// SignFact signs a fact and returns it as other nodes will decode it. Encoding drops the last digits
// of its time, and a ledger would treat the two forms as different facts.
func SignFact(seen *protocol.Seen, f protocol.Fact, key crypto.PrivKey) (Fact, error) {
	signed, err := seen.SignFact(f, key)
	if err != nil {
		return Fact{}, err
	}
	body, err := seen.OpenFact(signed)
	return Fact{Signed: signed, Body: body}, err
}

// Logs returns the stored logs of the runs in a batch, and the reports of stopped scripts, which are kept
// in the same way.
func (b Batch) Logs() []protocol.CID {
	var logs []protocol.CID
	for _, r := range b.Receipts {
		if r.Body.Log.Defined() {
			logs = append(logs, r.Body.Log)
		}
	}
	for _, f := range b.Facts {
		if f.Body.Run != nil && f.Body.Run.Log.Defined() {
			logs = append(logs, f.Body.Run.Log)
		}
		if f.Body.Cut != nil && f.Body.Cut.Log.Defined() {
			logs = append(logs, f.Body.Cut.Log)
		}
		if f.Body.Cut != nil && f.Body.Cut.Report.Defined() {
			logs = append(logs, f.Body.Cut.Report)
		}
	}
	return logs
}

// HasTask reports whether a job has a task.
func HasTask(m *protocol.Manifest, k protocol.Key) bool {
	if k.Stage < 0 || k.Stage >= len(m.Stages) {
		return false
	}
	return k.Index >= 0 && k.Index < m.Stages[k.Stage].Tasks
}
