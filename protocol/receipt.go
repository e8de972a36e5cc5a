package protocol

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// ErrReceipt is returned for a receipt or fact that is malformed or has an invalid signature.
var ErrReceipt = errors.New("bad receipt")

// Key identifies a task within its job.
type Key struct {
	_     struct{} `cbor:",toarray"`
	Stage int
	Index int
}

// Compare orders keys by stage, then index.
func (k Key) Compare(o Key) int {
	if k.Stage != o.Stage {
		return k.Stage - o.Stage
	}
	return k.Index - o.Index
}

// String formats k for display. "1/42" is task 42 of stage 1.
func (k Key) String() string { return fmt.Sprintf("%d/%d", k.Stage, k.Index) }

// Digest is a SHA2-256 hash.
type Digest [sha256.Size]byte

// Receipt records that a worker ran a task, and the result.
type Receipt struct {
	Job    CID           `cbor:"1,keyasint"`
	Task   Key           `cbor:"2,keyasint"`
	Inputs Digest        `cbor:"3,keyasint"` // of the task's inputs, see InputsDigest
	Result CID           `cbor:"4,keyasint"`
	Size   int64         `cbor:"5,keyasint"` // size of the content under Result
	Log    CID           `cbor:"6,keyasint"` // the zero CID for an empty log
	Worker peer.ID       `cbor:"7,keyasint"`
	Took   time.Duration `cbor:"8,keyasint"`
	// Counters holds the counters of the task's programs, and those that encode its Outcome.
	Counters []Counter `cbor:"9,keyasint,omitempty"`
	// Block is the content of Result if that is a single small block. It is not signed, because
	// Result is its hash.
	Block []byte `cbor:"-"`
}

// Counter is a number that programs increment as they run, such as the number of malformed records.
type Counter struct {
	_     struct{} `cbor:",toarray"`
	Group string
	Name  string
	N     int64
}

func countersBounded(list []Counter) bool {
	if len(list) > MaxCounters {
		return false
	}
	for i, c := range list {
		inOrder := i == 0 || compareCounters(list[i-1], c) < 0
		if !inOrder || len(c.Group) > MaxCounterName || len(c.Name) > MaxCounterName {
			return false
		}
	}
	return true
}

func compareCounters(a, b Counter) int {
	return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name))
}

// controlGroup is the group of the counters in which a worker reports a task's outcome.
const controlGroup = "meshnode"

// IsControl reports whether c is in the group that is reserved for workers, such as FailedCommands.
// Programs cannot add to these counters, and no limit drops one in favor of a program's counter.
func (c Counter) IsControl() bool { return c.Group == controlGroup }

// AddCounter adds c to a list that is sorted by group and name. It reports false if the list is
// full. In a full list, a control counter replaces the last counter of a program.
func AddCounter(list []Counter, c Counter) ([]Counter, bool) {
	at, found := slices.BinarySearchFunc(list, c, compareCounters)
	if found {
		list[at].N += c.N
		return list, true
	}
	if len(list) < MaxCounters {
		return slices.Insert(list, at, c), true
	}
	for i, other := range slices.Backward(list) {
		if c.IsControl() && !other.IsControl() {
			return AddCounter(slices.Delete(list, i, i+1), c)
		}
	}
	return list, false
}

// InputsDigest returns the digest of a task's ordered inputs and its index, which is included
// because the tasks of a stage may share inputs. It hashes the CBOR array [index, inputs]. Every
// coordinator computes it for every receipt, so for a single input, such as a split table, only the
// index goes through the encoder.
func InputsDigest(index int, inputs []CID) Digest {
	if len(inputs) != 1 || !inputs[0].Defined() {
		return sha256.Sum256(Encode([]any{index, inputs}))
	}
	b := append(make([]byte, 0, sha256.BlockSize), arrayHead+2)
	b = append(append(b, Encode(index)...), arrayHead+1)
	return sha256.Sum256(append(append(b, cborLink...), inputs[0]...))
}

// SignedReceipt is a receipt and its proof. Receipts that were signed together share the bytes and
// signature of one report.
type SignedReceipt struct {
	Body  []byte   `cbor:"1,keyasint"` // the report, or the receipt itself if it is in a batch
	Index int      `cbor:"2,keyasint"` // position in the report or batch
	Path  []Digest `cbor:"3,keyasint"` // the Merkle path, in a batch
	Sig   []byte   `cbor:"4,keyasint"`
	Block []byte   `cbor:"5,keyasint,omitempty"`
	Of    int      `cbor:"6,keyasint"` // receipts in the batch; 0 for a report
}

// report is the document that a worker signs: its results for some tasks of one job.
type report struct {
	_      struct{} `cbor:",toarray"`
	Job    CID
	Worker peer.ID
	Runs   []reportedRun
}

// reportedRun is a receipt without the fields that the whole report shares.
type reportedRun struct {
	_        struct{} `cbor:",toarray"`
	Task     Key
	Inputs   Digest
	Result   CID
	Size     int64
	Log      CID
	Took     time.Duration
	Counters []Counter
}

// maxReport limits a report, since sending any one of its receipts sends all its bytes.
const maxReport = MaxReceiptBatch * MaxTail

// SignReceipts signs up to MaxReceiptBatch receipts of one worker and one job at once.
func SignReceipts(receipts []Receipt, key crypto.PrivKey) ([]SignedReceipt, error) {
	return (*Seen)(nil).SignReceipts(receipts, key)
}

// SignReceipts is like the function, and remembers the signature.
func (s *Seen) SignReceipts(receipts []Receipt, key crypto.PrivKey) ([]SignedReceipt, error) {
	if len(receipts) == 0 || len(receipts) > MaxReceiptBatch {
		return nil, fmt.Errorf("%w: a report of %d", ErrReceipt, len(receipts))
	}
	all := report{Job: receipts[0].Job, Worker: receipts[0].Worker}
	for _, r := range receipts {
		if r.Job != all.Job || r.Worker != all.Worker {
			return nil, fmt.Errorf("%w: a report of several jobs or workers", ErrReceipt)
		}
		all.Runs = append(all.Runs, reportedRun{Task: r.Task, Inputs: r.Inputs, Result: r.Result, Size: r.Size, Log: r.Log, Took: r.Took, Counters: r.Counters})
	}
	signed, err := s.sign(domainReport, Encode(all), key)
	if err != nil {
		return nil, err
	}
	out := make([]SignedReceipt, len(receipts))
	for i, r := range receipts {
		out[i] = SignedReceipt{Body: signed.Body, Sig: signed.Sig, Index: i, Block: r.Block}
	}
	return out, nil
}

// Open verifies a receipt's bounds, signature and block and returns it, or ErrReceipt.
func (s *SignedReceipt) Open() (*Receipt, error) {
	all, err := OpenReceipts([]SignedReceipt{*s})
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// OpenReceipts opens all the receipts, verifying the signature of each report or batch once. It
// returns ErrReceipt if any is invalid.
func OpenReceipts(signed []SignedReceipt) ([]*Receipt, error) { return readReceipts(signed, verify) }

// OpenReceipts is like the function, but does not verify a signature again.
func (s *Seen) OpenReceipts(signed []SignedReceipt) ([]*Receipt, error) {
	return readReceipts(signed, s.verify)
}

// ReadReceipts is like OpenReceipts but does not verify signatures. It is for receipts that were
// verified before they were stored.
func ReadReceipts(signed []SignedReceipt) ([]*Receipt, error) { return readReceipts(signed, trust) }

func readReceipts(signed []SignedReceipt, verify verifier) ([]*Receipt, error) {
	type proof struct{ worker, body, sig string }
	checked := map[proof]bool{}
	out := make([]*Receipt, len(signed))
	var last decodedReport
	for i := range signed {
		s := &signed[i]
		if s.Of != 0 {
			r, body, err := s.inBatch()
			if err != nil {
				return nil, err
			}
			of := proof{string(r.Worker), string(body), string(s.Sig)}
			if !checked[of] {
				if err := verify(domainReceipts, Signed{Body: body, Sig: s.Sig}, r.Worker); err != nil {
					return nil, fmt.Errorf("%w: %w", ErrReceipt, err)
				}
				checked[of] = true
			}
			out[i] = r
			continue
		}
		if !last.is(s) {
			next, err := openReport(s)
			if err == nil {
				err = verify(domainReport, Signed{Body: s.Body, Sig: s.Sig}, next.Worker)
			}
			if err != nil {
				return nil, fmt.Errorf("%w: %w", ErrReceipt, err)
			}
			last = next
		}
		r, err := last.receipt(s)
		if err != nil {
			return nil, err
		}
		out[i] = r
	}
	return out, nil
}

// decodedReport is the report being read. The receipts of one report are adjacent.
type decodedReport struct {
	report
	body, sig []byte
}

func (o *decodedReport) is(s *SignedReceipt) bool {
	return o.body != nil && bytes.Equal(o.sig, s.Sig) && bytes.Equal(o.body, s.Body)
}

func openReport(s *SignedReceipt) (decodedReport, error) {
	o := decodedReport{body: s.Body, sig: s.Sig}
	if len(s.Body) > maxReport {
		return o, errors.New("out of bounds")
	}
	if err := Decode(s.Body, &o.report); err != nil {
		return o, err
	}
	if !o.Job.Defined() || len(o.Runs) > MaxReceiptBatch {
		return o, errors.New("out of bounds")
	}
	return o, nil
}

// receipt returns the receipt that s selects.
func (o *decodedReport) receipt(s *SignedReceipt) (*Receipt, error) {
	if s.Index < 0 || s.Index >= len(o.Runs) || len(s.Path) > 0 {
		return nil, fmt.Errorf("%w: it is not in its report", ErrReceipt)
	}
	run := &o.Runs[s.Index]
	r := &Receipt{
		Job: o.Job, Worker: o.Worker, Task: run.Task, Inputs: run.Inputs, Result: run.Result, Size: run.Size, Log: run.Log, Took: run.Took,
		Counters: run.Counters, Block: s.Block,
	}
	return r, r.check()
}

// check validates a receipt's bounds and that its block matches its result.
func (r *Receipt) check() error {
	identified := r.Job.Defined() && r.Task.valid() && r.Result.Defined()
	figuresBounded := r.Size >= 0 && r.Took >= 0 && countersBounded(r.Counters)
	if !identified || !figuresBounded || len(r.Block) > MaxInline {
		return fmt.Errorf("%w: out of bounds", ErrReceipt)
	}
	if r.Block != nil && !r.Result.Verify(r.Block) {
		return fmt.Errorf("%w: its block does not match its result", ErrReceipt)
	}
	return nil
}

func (k Key) valid() bool {
	return inRange(k.Stage, 0, MaxStages-1) && inRange(k.Index, 0, MaxTasks-1)
}
