package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// longestWait returns the longest time that one of some jobs took to start.
func longestWait(jobs ...*batchJob) (longest time.Duration) {
	for _, j := range jobs {
		longest = max(longest, j.starts[0].Sub(j.submitted))
	}
	return longest
}

func TestShortCallsStayWithTheirCoordinators(t *testing.T) {
	b := newBatchSim(t, 1, 3, 1)
	for range 30 { // so that every node knows that the calls are short
		b.submit(batchJob{call: true, length: 15 * time.Millisecond})
	}
	var calls []*batchJob
	for range 200 {
		calls = append(calls, b.submit(batchJob{call: true, length: 20 * time.Millisecond}))
	}
	b.finish(5 * time.Second)

	spread, waited := 0, 0
	for _, j := range calls {
		if !slices.Equal(j.asked, []peer.ID{j.steward.self}) {
			spread++
		} else if longestWait(j) > 7*time.Millisecond {
			waited++
		}
	}
	if spread > len(calls)/10 || waited == 0 {
		t.Errorf("of %d calls, %d were offered to other nodes, and %d waited for their coordinator", len(calls), spread, waited)
	}
}

func TestLongCallsSpreadAtOnce(t *testing.T) {
	for seed := range uint64(3) {
		b := newBatchSim(t, seed, 4, 2)
		var calls []*batchJob
		for range 8 {
			calls = append(calls, b.submit(batchJob{call: true, length: time.Minute}))
		}
		b.finish(2 * time.Minute)
		if wait := longestWait(calls...); wait > 20*time.Millisecond {
			t.Errorf("seed %d: a call waited for %s beside idle slots", seed, wait)
		}
	}
}

// firstOfferTest plays three nodes against the coordinator of a call.
type firstOfferTest struct {
	*batchSim
	job   *batchJob
	offer *protocol.Offer // the latest
}

// newFirstOfferTest returns a test whose coordinator has asked itself.
func newFirstOfferTest(t *testing.T) *firstOfferTest {
	b := newBatchSim(t, 1, 3, 1)
	b.loss = 1
	f := &firstOfferTest{batchSim: b, job: b.submit(batchJob{call: true})}
	for id, o := range f.job.steward.offers.open {
		if !slices.Equal(o.asked, []peer.ID{f.job.steward.self}) {
			t.Fatalf("the coordinator has asked %v", o.asked)
		}
		f.offer = &protocol.Offer{Reservation: id}
	}
	return f
}

// others returns how many other nodes some effects ask.
func (f *firstOfferTest) others(effects []Effect) (n int) {
	for _, e := range effects {
		s, _ := e.(Send)
		switch m := s.Message.(type) {
		case *protocol.Award:
			if len(m.Tasks) > 0 {
				f.t.Errorf("the call was awarded to %s", string(s.To))
			}
		case *protocol.Offer:
			f.offer = m
			if s.To != f.job.steward.self {
				n++
			}
		}
	}
	return n
}

// answer replies to the latest offer after a delay, and returns how many other nodes have been asked by then.
func (f *firstOfferTest) answer(delay time.Duration, b protocol.Bid) int {
	s := f.job.steward
	f.now = f.now.Add(delay)
	n := f.others(s.Tick(f.now))
	b.Reservation = f.offer.Reservation
	return n + f.others(s.Bid(f.now, s.self, &b))
}

func soonAt(place int) protocol.Bid {
	return protocol.Bid{Ticket: &protocol.Ticket{Place: place, Soon: true}}
}

func TestOthersAreAskedAfterFirstAnswer(t *testing.T) {
	for name, bid := range map[string]protocol.Bid{
		"refusal":    {Refusal: "no"},
		"no room":    {},
		"ticket":     {Ticket: &protocol.Ticket{Place: 1}},
		"queue":      {Tasks: 1, Start: time.Millisecond},
		"preemption": {Tasks: 1, Free: protocol.Needs{Cores: 1}, Stops: []int{1}},
	} {
		if got := newFirstOfferTest(t).answer(0, bid); got != 2 {
			t.Errorf("%s: %d other nodes were asked, want 2", name, got)
		}
	}
}

func TestOthersAreAskedAfterSilence(t *testing.T) {
	f := newFirstOfferTest(t)
	if got := f.others(f.job.steward.Tick(f.now.Add(timing.BidWait))); got != 2 {
		t.Errorf("%d other nodes were asked, want 2", got)
	}
}

func TestCallWaitsWhileItsTicketMovesUp(t *testing.T) {
	for name, c := range map[string]struct {
		step     int // by which the ticket moves up
		renewals int
	}{"stuck": {0, 1}, "moving": {1, int(maxAlone / timing.SoonWait)}} {
		f := newFirstOfferTest(t)
		asked, renewals := f.answer(0, soonAt(100)), 0
		for asked == 0 && renewals < 50 {
			renewals++
			asked = f.answer(timing.SoonWait, soonAt(100-renewals*c.step))
		}
		if asked != 2 || renewals != c.renewals {
			t.Errorf("%s: %d other nodes were asked after %d renewals, want 2 after %d", name, asked, renewals, c.renewals)
		}
	}
}
