package protocol

import (
	"errors"
	"reflect"
	"testing"
	"time"
)

func TestExtensionsAreHiddenFromOlderNodes(t *testing.T) {
	key, _ := testKey(t, 1)
	signed := func(f Fact) Signed {
		f.Job, f.At = link("job"), time.Unix(1e9, 0)
		return must(SignFact(f, key))
	}
	original := signed(Fact{Kind: Committed})
	extension := signed(Fact{Kind: Lost, Loss: &Loss{Round: 1, Receipts: make([]Digest, MaxLostReceipts)}})
	if _, err := OpenFact(extension); err != nil {
		t.Fatal(err)
	}
	for _, encode := range []func(Message) []byte{EncodeMessage, encodeAsIs} {
		sent := &Done{Job: link("job"), Number: 7, Facts: []Signed{original, extension}}
		wire := encode(sent)
		var older struct {
			Number uint64   `cbor:"2,keyasint"`
			Facts  []Signed `cbor:"4,keyasint"`
		}
		if err := DecodeMessageInto(wire[1:], &older); err != nil || older.Number != 7 || !reflect.DeepEqual(older.Facts, []Signed{original}) {
			t.Errorf("an older node reads %+v, %v", older, err)
		}
		if got, err := DecodeMessage(wire); err != nil || !reflect.DeepEqual(got.(*Done).Facts, sent.Facts) {
			t.Errorf("a current node reads %+v, %v", got, err)
		}
	}

	later := &Done{Job: link("job"), Facts: []Signed{original}, Extensions: []Signed{signed(Fact{Kind: "of a later release"})}}
	if got, err := DecodeMessage(EncodeMessage(later)); err != nil || !reflect.DeepEqual(got.(*Done).Facts, later.Facts) {
		t.Errorf("a message of a later release is read as %+v, %v", got, err)
	}
}

func TestMalformedLossIsRefused(t *testing.T) {
	key, _ := testKey(t, 1)
	one := make([]Digest, 1)
	for name, f := range map[string]Fact{
		"no loss":           {Kind: Lost},
		"another kind":      {Kind: Committed, Loss: &Loss{Round: 1, Receipts: one}},
		"no round":          {Kind: Lost, Loss: &Loss{Receipts: one}},
		"invalid task":      {Kind: Lost, Loss: &Loss{Task: Key{Index: -1}, Round: 1, Receipts: one}},
		"too many receipts": {Kind: Lost, Loss: &Loss{Round: 1, Receipts: make([]Digest, MaxLostReceipts+1)}},
	} {
		f.Job, f.At = link("job"), time.Unix(1e9, 0)
		if _, err := OpenFact(must(SignFact(f, key))); !errors.Is(err, ErrReceipt) {
			t.Errorf("%s: OpenFact returned %v", name, err)
		}
	}
}
