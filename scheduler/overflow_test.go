package scheduler

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// TestHugeRunTimeKeepsEstimatesValid checks that a receipt with a huge run time does not push
// estimates out of range. Workers could not decode such an offer, and the job would wait forever.
func TestHugeRunTimeKeepsEstimatesValid(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(8, 0, false))
	s.Begin(now)
	for i := range 2 {
		receive(s, now, protocol.Key{Index: i}, "a", math.MaxInt64)
	}
	s.auction.giveUp()
	s.claims.primary = newClaimIndex()
	endBackoffs(s)
	offers := 0
	for _, e := range s.Tick(now.Add(time.Second)) {
		if o, ok := e.(Send); ok {
			if o, ok := o.Message.(*protocol.Offer); ok {
				offers++
				if _, err := protocol.DecodeMessage(protocol.EncodeMessage(o)); err != nil {
					t.Fatalf("an offer with the estimate %s: %v", o.Estimate, err)
				}
			}
		}
	}
	if offers == 0 {
		t.Fatal("nothing is offered")
	}
}

// TestMissingBytesDoNotOverflow checks that the bidder that lacks the most data does not appear to
// start first.
func TestMissingBytesDoNotOverflow(t *testing.T) {
	s, _ := aloneCoordinator(2, simManifest(2, 0, false))
	o := &offer{keys: []protocol.Key{{}}, asked: []peer.ID{"a", "b"}, bids: map[peer.ID]*protocol.Bid{
		"a": {Tasks: 1, Missing: math.MaxInt64}, "b": {Tasks: 1, Missing: 1},
	}}
	if h := s.selector.choose(s.selector.bidders(o), time.Second, false); h.id != "b" {
		t.Errorf("the task goes to %s", h.id)
	}
}

// TestContestedInputsAreNotAwarded checks that a task is not awarded if its input became contested
// after the offer. The worker would reject the undefined input, and the stream with it.
func TestContestedInputsAreNotAwarded(t *testing.T) {
	s, now := aloneCoordinator(4, simManifest(2, 0, false))
	s.Begin(now)
	say(s.plan, protocol.Key{}, "a", "one")
	say(s.plan, protocol.Key{Index: 1}, "a", "two")
	s.auction.giveUp()
	s.claims.primary = newClaimIndex()
	endBackoffs(s)
	next := protocol.Key{Stage: 1}
	s.Tick(now.Add(time.Second))
	var id uint64
	for _, n := range s.offers.ids() {
		if slices.Contains(s.offers.open[n].keys, next) {
			id = n
		}
	}
	if id == 0 {
		t.Fatal("the next stage is not offered")
	}
	say(s.plan, protocol.Key{}, "b", "another")
	var out []Effect
	for _, who := range slices.Clone(s.offers.open[id].asked) {
		out = append(out, s.Bid(now.Add(time.Second), who, &protocol.Bid{Job: s.plan.Job, Reservation: id, Tasks: 1})...)
	}
	for who, n := range awards(out) {
		if n > 0 {
			t.Errorf("%s is awarded a task with a contested input", who)
		}
	}
}
