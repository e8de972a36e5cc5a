package protocol

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
)

// signBatch signs receipts as earlier releases did.
func signBatch(t testing.TB, receipts []Receipt, key crypto.PrivKey) Receipts {
	t.Helper()
	out := make(Receipts, len(receipts))
	leaves := make([]Digest, len(receipts))
	for i, r := range receipts {
		out[i] = SignedReceipt{Body: Encode(r), Index: i, Of: len(receipts), Block: r.Block}
		leaves[i] = merkleLeaf(out[i].Body)
	}
	root, paths := merkleTree(leaves)
	signed, err := sign(domainReceipts, batchBody(len(receipts), root), key)
	if err != nil {
		t.Fatal(err)
	}
	for i := range out {
		out[i].Path, out[i].Sig = paths[i], signed.Sig
	}
	return out
}

// merkleTree returns the root over one or more leaves, and each leaf's siblings from the bottom up.
func merkleTree(level []Digest) (root Digest, paths [][]Digest) {
	paths = make([][]Digest, len(level))
	at := make([]int, len(level)) // the current position of each leaf's ancestor
	for i := range at {
		at[i] = i
	}
	for len(level) > 1 {
		for i, a := range at {
			if a^1 < len(level) {
				paths[i] = append(paths[i], level[a^1])
			}
			at[i] = a / 2
		}
		var up []Digest
		for i := 0; i+1 < len(level); i += 2 {
			up = append(up, merkleNode(level[i], level[i+1]))
		}
		if len(level)%2 == 1 {
			up = append(up, level[len(level)-1])
		}
		level = up
	}
	return level[0], paths
}

func TestBatchesOfEverySize(t *testing.T) {
	key, worker := testKey(t, 1)
	for n := 1; n <= MaxReceiptBatch; n++ {
		receipts := testReceipts(worker, n)
		var arrived Receipts
		if err := Decode(Encode(signBatch(t, receipts, key)), &arrived); err != nil {
			t.Fatal(err)
		}
		got, err := OpenReceipts(arrived)
		if err != nil {
			t.Fatalf("a batch of %d: %v", n, err)
		}
		for i := range got {
			if !reflect.DeepEqual(*got[i], receipts[i]) {
				t.Fatalf("receipt %d of %d decodes as %+v", i, n, got[i])
			}
		}
	}
}

// TestAlteredBatchesAreRefused flips a bit in every byte of every part.
func TestAlteredBatchesAreRefused(t *testing.T) {
	key, worker := testKey(t, 1)
	refused := func(what string, s SignedReceipt) {
		t.Helper()
		if r, err := s.Open(); !errors.Is(err, ErrReceipt) || r != nil {
			t.Errorf("%s: opens to %+v, %v", what, r, err)
		}
	}
	for _, n := range []int{1, 2, 3, 7, 64} {
		for i, s := range signBatch(t, testReceipts(worker, n), key) {
			if i != 0 && i != n/2 && i != n-1 {
				continue
			}
			what := fmt.Sprintf("receipt %d of %d, ", i, n)
			with := func(change func(*SignedReceipt)) SignedReceipt {
				altered := s
				change(&altered)
				return altered
			}
			eachFlip(s.Body, func(at int, b []byte) {
				refused(fmt.Sprint(what, "body byte ", at), with(func(a *SignedReceipt) { a.Body = b }))
			})
			eachFlip(s.Sig, func(at int, b []byte) {
				refused(fmt.Sprint(what, "signature byte ", at), with(func(a *SignedReceipt) { a.Sig = b }))
			})
			eachFlip(s.Block, func(at int, b []byte) {
				refused(fmt.Sprint(what, "block byte ", at), with(func(a *SignedReceipt) { a.Block = b }))
			})
			for step, d := range s.Path {
				eachFlip(d[:], func(at int, b []byte) {
					path := append([]Digest(nil), s.Path...)
					path[step] = Digest(b)
					refused(fmt.Sprint(what, "path step ", step, " byte ", at), with(func(a *SignedReceipt) { a.Path = path }))
				})
			}
			for other := -1; other <= MaxReceiptBatch; other++ {
				if other != i {
					refused(fmt.Sprint(what, "index ", other), with(func(a *SignedReceipt) { a.Index = other }))
				}
				if other != n {
					refused(fmt.Sprint(what, "batch of ", other), with(func(a *SignedReceipt) { a.Of = other }))
				}
			}
			refused(what+"a longer path", with(func(a *SignedReceipt) { a.Path = append(a.Path[:len(a.Path):len(a.Path)], Digest{}) }))
			if n > 1 {
				refused(what+"a shorter path", with(func(a *SignedReceipt) { a.Path = a.Path[1:] }))
			}
		}
	}
}
