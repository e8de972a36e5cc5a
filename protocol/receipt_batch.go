package protocol

import (
	"fmt"
)

// Earlier releases signed receipts in batches. A signature covers the root of a Merkle tree over
// the receipts, and each receipt carries its path to that root. This format is still read.
// The number of leaves is signed with the root.

// inBatch validates a batched receipt, except for its signature. It returns the receipt and the
// bytes that the signature must cover.
func (s *SignedReceipt) inBatch() (*Receipt, []byte, error) {
	var r Receipt
	if len(s.Body) > MaxTail || s.Of > MaxReceiptBatch {
		return nil, nil, fmt.Errorf("%w: out of bounds", ErrReceipt)
	}
	if err := Decode(s.Body, &r); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrReceipt, err)
	}
	r.Block = s.Block
	if err := r.check(); err != nil {
		return nil, nil, err
	}
	root, ok := merkleRoot(merkleLeaf(s.Body), s.Index, s.Of, s.Path)
	if !ok {
		return nil, nil, fmt.Errorf("%w: its path does not fit its batch", ErrReceipt)
	}
	return &r, batchBody(s.Of, root), nil
}

// batchBody returns the bytes that the signature of a batch covers.
func batchBody(leaves int, root Digest) []byte { return append([]byte{byte(leaves)}, root[:]...) }
