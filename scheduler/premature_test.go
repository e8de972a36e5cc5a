package scheduler

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// storeWitness is a node without runs of its own, which holds every result or none.
type storeWitness bool

func (storeWitness) Live() []protocol.Key           { return nil }
func (storeWitness) FirstRank(protocol.Key) peer.ID { return "" }
func (w storeWitness) Holds(protocol.CID) bool      { return bool(w) }

func TestLaptopsSuccessStopsNoRunBeforeItIsCopied(t *testing.T) {
	t.Parallel()
	s := quietLab(1, scriptManifest(1), 1, 1)
	s.wantRunners(t, "at first", 0)
	server, laptop := s.node(0), s.node(1)
	result := protocol.NewCID(protocol.CodecRaw, []byte("model"))
	final := &protocol.Fact{Kind: protocol.Final, Root: result, Verdict: &protocol.Verdict{Portable: 1}}
	success := &protocol.Receipt{Worker: laptop.id, Result: result}
	success.AddOutcome(protocol.Outcome{Portable: true})

	for _, c := range []struct {
		name   string
		after  time.Duration
		copied storeWitness
		want   bool
	}{
		{"only the laptop has the result", 0, false, true},
		{"the server has it", 0, true, false},
		{"the other run is silent", 2 * protocol.ClaimTTL, false, false},
	} {
		a := server.coordinator.Arriving(server.now().Add(c.after), laptop.id, c.copied)
		if receipt, fact := a.IsPrematureReceipt(success), a.IsPrematureFact(final); receipt != c.want || fact != c.want {
			t.Errorf("%s: the receipt is premature: %t, and the fact: %t; want %t", c.name, receipt, fact, c.want)
		}
	}

	final.Verdict.Failed.Add(0)
	if server.coordinator.Arriving(server.now(), laptop.id, storeWitness(false)).IsPrematureFact(final) {
		t.Error("a failure is ignored, so the live run cannot void it")
	}
	if laptop.coordinator.Arriving(laptop.now(), server.id, storeWitness(false)) != nil {
		t.Error("a laptop doubts a server's records")
	}
}

func TestCancellationYieldsToASuccess(t *testing.T) {
	t.Parallel()
	var failed protocol.Verdict
	failed.Failed.Add(0)
	cancellation := protocol.Fact{Kind: protocol.Cancelled}
	success := protocol.Fact{Kind: protocol.Final, Verdict: &protocol.Verdict{}}
	for name, c := range map[string]struct {
		facts []protocol.Fact
		want  protocol.FactKind
	}{
		"alone":                 {[]protocol.Fact{cancellation}, protocol.Cancelled},
		"before a success":      {[]protocol.Fact{cancellation, success}, protocol.Final},
		"after a success":       {[]protocol.Fact{success, cancellation}, protocol.Final},
		"with a failure":        {[]protocol.Fact{cancellation, {Kind: protocol.Final, Verdict: &failed}}, protocol.Cancelled},
		"with a data job's end": {[]protocol.Fact{cancellation, {Kind: protocol.Final}}, protocol.Final},
	} {
		p := NewPlan(protocol.NewCID(protocol.CodecRaw, []byte("job")), scriptManifest(1))
		for i, f := range c.facts {
			f.Job = p.Job
			p.AddFact(protocol.Signed{Body: []byte{byte(i)}}, &f)
		}
		if got := p.Ended().Kind; got != c.want {
			t.Errorf("%s: the job's end is %s, want %s", name, got, c.want)
		}
	}
}
