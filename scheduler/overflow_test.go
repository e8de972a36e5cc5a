package scheduler

import (
	"math"
	"math/rand/v2"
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
	clear(s.backoffs.askAfter)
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

// TestHugeEstimatesInQueue checks that tasks estimated at months affect neither a worker's bids nor
// the order of later tasks.
func TestHugeEstimatesInQueue(t *testing.T) {
	w := NewWorker(1, 1<<40, rand.New(rand.NewPCG(1, 1)))
	now := time.Unix(1e9, 0)
	months := protocol.Turn{Submitter: "m", Estimate: protocol.MaxEstimate, Cores: protocol.MaxCores}
	for i := range maxQueue {
		w.Awarded(now, "s", &protocol.Award{Job: "m", Turn: months, Tasks: []protocol.Awarded{{Task: protocol.Key{Index: i}}}}, simNeeds)
	}
	bid := w.Offered(now, "s", &protocol.Offer{Job: result("j"), Tasks: 1}, 0, "")[0].(Send).Message
	if _, err := protocol.DecodeMessage(protocol.EncodeMessage(bid)); err != nil {
		t.Fatalf("%+v: %v", bid, err)
	}
	if next := w.order.next["m"]; next < protocol.MaxEstimate {
		t.Errorf("their submitter was charged %s for thousands of months", next)
	}
	for len(w.running) > 0 {
		x := w.running[0]
		w.Ended(now, x.job, x.task, 0)
		w.Told(x.job, x.task)
	}
	if w.order.now != 0 || len(w.order.next) > 0 {
		t.Errorf("an idle worker has virtual time %s, and remembers %d submitters", w.order.now, len(w.order.next))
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
	clear(s.backoffs.askAfter)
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

// TestStolenTasksKeepTheirTurns checks that stolen tasks of two stages each arrive with their own
// resource needs.
func TestStolenTasksKeepTheirTurns(t *testing.T) {
	w := NewWorker(1, 1<<40, rand.New(rand.NewPCG(1, 1)))
	now := time.Unix(1e9, 0)
	for stage := range 2 {
		a := &protocol.Award{Job: "j", Turn: protocol.Turn{Memory: int64(1 + stage)}}
		for i := range 4 {
			a.Tasks = append(a.Tasks, protocol.Awarded{Task: protocol.Key{Stage: stage, Index: i}})
		}
		w.Awarded(now, "s", a, simNeeds)
	}
	w.queue = append(w.queue[2:], w.queue[:2]...) // put both stages in the stolen half
	last := 0
	for _, e := range w.Asked(now, "t", &protocol.Steal{Number: 1, Slots: 1, Has: protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}, Cores: 1}}) {
		m := e.(Send).Message.(*protocol.Loot)
		if m.Last {
			last++
		}
		for _, x := range m.Tasks {
			if m.Turn.Memory != int64(1+x.Task.Stage) {
				t.Errorf("task %s is handed over as one that takes %d bytes", x.Task, m.Turn.Memory)
			}
		}
	}
	if last != 1 {
		t.Errorf("%d messages are the last", last)
	}
}

// TestResultsThatAreNotCopied checks that a worker starts no more tasks while its results cannot be
// copied, and resumes as soon as one has been.
func TestResultsThatAreNotCopied(t *testing.T) {
	w := NewWorker(1, 1<<40, rand.New(rand.NewPCG(1, 1)))
	now := time.Unix(1e9, 0)
	for i := range maxEnding + 2 {
		w.Awarded(now, "s", &protocol.Award{Job: "j", Tasks: []protocol.Awarded{{Task: protocol.Key{Index: i}}}}, simNeeds)
	}
	ran := 0
	for ; len(w.running) > 0; ran++ {
		w.Ended(now, "j", w.running[0].task, time.Second)
	}
	if ran != maxEnding || len(w.Tick(now, "self", nil, protocol.Needs{})) > 0 {
		t.Fatalf("%d tasks have run, at most %d may be unreported", ran, maxEnding)
	}
	w.Told("j", protocol.Key{})
	if w.Tick(now, "self", nil, protocol.Needs{}); len(w.running) != 1 {
		t.Error("nothing runs, though a result has been copied")
	}
}
