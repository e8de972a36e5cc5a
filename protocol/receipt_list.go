package protocol

import "fmt"

// Receipts is a list of receipts as it is sent and stored. The encoding includes each report only
// once.
type Receipts []SignedReceipt

// maxReceipts limits the receipts in one list.
const maxReceipts = 4 * MaxReceiptBatch

// bundle is the encoded form of Receipts.
type bundle struct {
	_       struct{} `cbor:",toarray"`
	Batched []SignedReceipt
	Reports []reportPart
}

// reportPart selects some of the receipts in a report.
type reportPart struct {
	_      struct{} `cbor:",toarray"`
	Body   []byte
	Sig    []byte
	Runs   []int    // their indexes
	Blocks [][]byte // their inline results; null for a result that is not inline
}

// MarshalCBOR implements cbor.Marshaler.
func (r Receipts) MarshalCBOR() ([]byte, error) {
	var b bundle
	var last decodedReport
	for i := range r {
		s := &r[i]
		if s.Of != 0 {
			b.Batched = append(b.Batched, *s)
			continue
		}
		if !last.is(s) {
			last = decodedReport{body: s.Body, sig: s.Sig}
			b.Reports = append(b.Reports, reportPart{Body: s.Body, Sig: s.Sig})
		}
		p := &b.Reports[len(b.Reports)-1]
		p.Runs = append(p.Runs, s.Index)
		p.Blocks = append(p.Blocks, s.Block)
	}
	return encoding.Marshal(b)
}

// UnmarshalCBOR implements cbor.Unmarshaler.
func (r *Receipts) UnmarshalCBOR(data []byte) error {
	var b bundle
	if err := decoding.Unmarshal(data, &b); err != nil {
		return err
	}
	out := b.Batched
	for _, p := range b.Reports {
		if len(p.Runs) != len(p.Blocks) || len(out)+len(p.Runs) > maxReceipts {
			return fmt.Errorf("%w: too many receipts", ErrBounds)
		}
		for i, at := range p.Runs {
			out = append(out, SignedReceipt{Body: p.Body, Sig: p.Sig, Index: at, Block: p.Blocks[i]})
		}
	}
	*r = out
	return nil
}
