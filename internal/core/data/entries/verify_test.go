package entries

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// TestStoredRecordsAreNotVerifiedAgain checks that only an exact copy of a stored record is exempt from
// verification.
func TestStoredRecordsAreNotVerifiedAgain(t *testing.T) {
	nodes, _ := newRegion(t, 2)
	here, there := nodes[0], nodes[1]
	sign := func(value string) (protocol.Signed, *protocol.Entry) {
		entry := &protocol.Entry{
			Space: protocol.SpaceValues, Key: "k", Value: []byte(value),
			Stamp: protocol.Stamp{At: time.Now().UnixMicro(), By: there.cfg.ID},
		}
		signed, err := there.verifier.sign(entry)
		must(t, err)
		return signed, entry
	}
	verify := func(s protocol.Signed) error {
		return here.verifier.verifyAnswer(t.Context(), there.cfg.ID, &protocol.Told{Entries: []protocol.Signed{s}})
	}
	stored, entry := sign("stored")
	_, err := here.store.Merge(stored, entry)
	must(t, err)
	must(t, verify(stored))
	if here.verifier.verified.sums.Len() != 0 {
		t.Error("the signature of a stored record was verified")
	}

	newer, _ := sign("newer")
	must(t, verify(newer))
	damaged := slices.Clone(stored.Sig)
	damaged[0] ^= 1
	for name, s := range map[string]protocol.Signed{"signature": {Body: stored.Body, Sig: damaged}, "body": {Body: newer.Body, Sig: stored.Sig}} {
		if err := verify(s); !errors.Is(err, protocol.ErrEntry) {
			t.Errorf("a stored record with another %s: got %v, want ErrEntry", name, err)
		}
	}
}
