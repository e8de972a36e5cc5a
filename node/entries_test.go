package node

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/meshnode/meshnode/protocol"
)

// entry returns an entry in the name of the member, signed with the given key.
func (h *bareMember) entry(t *testing.T, key string, at time.Time, signer crypto.PrivKey) protocol.Signed {
	t.Helper()
	e := &protocol.Entry{
		Space: protocol.SpacePins, Key: key, Value: []byte("hostile"), Stamp: protocol.Stamp{At: at.UnixMicro(), By: h.ID()},
	}
	signed, err := protocol.SignEntry(e, signer)
	if err != nil {
		t.Fatal(err)
	}
	return signed
}

// TestInvalidEntriesAreRefused covers forged entries, stamps that no clock explains, and writers that
// lack the role.
func TestInvalidEntriesAreRefused(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil, Config{})
	writer, worker := joinBare(t, n, protocol.RoleSubmit), joinBare(t, n, protocol.RoleWork) // neither stores data
	other, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for name, c := range map[string]struct {
		by    *bareMember
		cause Refusal
		sends protocol.Signed
	}{
		"forged":          {writer, RefusedSignature, writer.entry(t, "k", now, other)},
		"truncated":       {writer, RefusedSignature, protocol.Signed{Body: []byte{0xa1}}},
		"from the future": {writer, RefusedBounds, writer.entry(t, "k", now.AddDate(200, 0, 0), writer.Key())},
		"by a worker":     {worker, RefusedSigner, worker.entry(t, "k", now, worker.Key())},
	} {
		count := func() int64 { return n.Status().Refused[string(c.cause)] }
		before := count()
		a := ask(t, c.by, protocol.KeepCall, &protocol.Keep{Entries: []protocol.Signed{c.sends}})
		if a.Error == "" || count() <= before {
			t.Errorf("%s: answered %q, and %s was counted %d times", name, a.Error, c.cause, count()-before)
		}
	}
	ahead := protocol.Stamp{At: now.AddDate(200, 0, 0).UnixMicro(), By: writer.ID()}
	if a := ask(t, writer, protocol.PromiseCall,
		&protocol.Promise{Name: protocol.EntryName{Space: protocol.SpacePins, Key: "k"}, Ballot: ahead}); a.Error == "" {
		t.Error("a ballot from the future is promised")
	}
	for _, over := range []bool{false, true} {
		theirs := protocol.Promise{
			Name: protocol.EntryName{Space: protocol.SpacePins, Key: "k"}, Ballot: protocol.Stamp{At: now.UnixMicro(), By: n.ID()}, Over: over,
		}
		if a := ask(t, writer, protocol.PromiseCall, &theirs); a.Error == "" {
			t.Errorf("a ballot of another member is promised, or freed (%v)", over)
		}
	}
	if keys := n.EntriesHere(protocol.SpacePins); len(keys) > 0 {
		t.Errorf("the node stores %q", keys)
	}
	// A valid entry from the same member is accepted.
	if a := ask(t, writer, protocol.KeepCall, &protocol.Keep{Entries: []protocol.Signed{writer.entry(t, "own", now, writer.Key())}}); a.Error != "" {
		t.Errorf("an honest entry is refused: %s", a.Error)
	}
}

// TestAcceptNeedsPromise checks that a node accepts an entry only under the ballot that it last
// promised.
func TestAcceptNeedsPromise(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil, Config{})
	h := joinBare(t, n)
	signed := h.entry(t, "k", time.Now(), h.Key())
	e, err := protocol.ReadEntry(signed)
	if err != nil {
		t.Fatal(err)
	}
	keep := func() *protocol.Told {
		a := ask(t, h, protocol.KeepCall, &protocol.Keep{Entries: []protocol.Signed{signed}, Accept: true})
		if a.Error != "" || a.Told == nil {
			t.Fatalf("answered %q", a.Error)
		}
		return a.Told
	}
	if told := keep(); told.Promised != nil {
		t.Errorf("without a promise it was accepted: %+v", told)
	}
	ask(t, h, protocol.PromiseCall, &protocol.Promise{Name: e.EntryName, Ballot: e.Stamp})
	if told := keep(); told.Promised == nil || *told.Promised != e.Stamp {
		t.Errorf("with a promise it was not accepted: %+v", told)
	}
	later := e.Stamp
	later.At++
	ask(t, h, protocol.PromiseCall, &protocol.Promise{Name: e.EntryName, Ballot: later})
	if told := keep(); told.Promised == nil || *told.Promised != later {
		t.Errorf("after a later promise: %+v", told)
	}
}
