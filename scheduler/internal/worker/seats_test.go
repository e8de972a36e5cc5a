package worker

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// seatBench is a worker with two slots and one GPU, and a job of two ranks that each need all of that.
type seatBench struct {
	*Worker
	t     *testing.T
	job   protocol.CID
	turn  protocol.Turn
	needs protocol.Needs
}

func newSeatBench(t *testing.T) *seatBench {
	has := protocol.Needs{Cores: 2, Memory: 100, GPUs: []protocol.GPU{{ID: "0"}}}
	return &seatBench{
		Worker: NewWorkerWith(has, rand.New(rand.NewPCG(1, 1))), t: t, job: protocol.NewCID(protocol.CodecDagCBOR, []byte("job")),
		turn:  protocol.Turn{Script: true, Submitted: noon, Cores: 2, Memory: 60},
		needs: protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Exec}, Script: true, Ranks: 2, MilliGPUs: protocol.WholeGPU},
	}
}

// reserve reports whether the worker reserves a seat for an attempt.
func (s *seatBench) reserve(now time.Time, attempt uint64) bool {
	o := &protocol.Offer{Job: s.job, Reservation: 99, Tasks: 1, Needs: s.needs, Turn: s.turn, HoldsElsewhere: true}
	o.Seat = &protocol.SeatOffer{Attempt: attempt}
	return s.Offered(now, "coordinator", o, 0, "")[0].(effect.Send).Message.(*protocol.Bid).Tasks == 1
}

func (s *seatBench) message(attempt uint64, step protocol.SeatStep) *protocol.Seat {
	return &protocol.Seat{Job: s.job, Attempt: attempt, Step: step, Coordinator: "coordinator"}
}

func (s *seatBench) wantAnswer(now time.Time, from peer.ID, attempt uint64, want protocol.SeatStep) {
	s.t.Helper()
	out := s.SeatAsked(now, from, s.message(attempt, protocol.SeatAsk), s.turn, s.needs)
	if got := out[len(out)-1].(effect.Send).Message.(*protocol.Seat).Step; got != want {
		s.t.Errorf("the answer to %s about attempt %d is %d, want %d", string(from), attempt, got, want)
	}
}

func (s *seatBench) use(now time.Time, from peer.ID, attempt uint64) bool {
	_, ok := s.UseSeat(now, from, s.job, protocol.Key{}, attempt)
	return ok
}

func (s *seatBench) wantFree(free bool) {
	s.t.Helper()
	if got := s.Free().Cores == 2 && s.Usage().Memory == 0 && s.Usage().GPUs[0].Milli == 0; got != free {
		s.t.Errorf("%+v is in use and %d slots are free", s.Usage(), s.Free().Cores)
	}
}

func hasEffect[E effect.Effect](effects []effect.Effect) bool {
	return slices.ContainsFunc(effects, func(e effect.Effect) bool { _, is := e.(E); return is })
}

func TestSeatBelongsToOneAttempt(t *testing.T) {
	s := newSeatBench(t)
	s.turn.Cores, s.turn.Memory, s.needs.MilliGPUs = 1, 0, 0 // two ranks would fit
	s.wantAnswer(noon, "first", 1, protocol.SeatRefused)
	if !s.reserve(noon, 1) || s.reserve(noon, 2) {
		t.Fatal("want a reservation for only the first of two attempts")
	}
	s.wantAnswer(noon, "first", 1, protocol.SeatHeld)
	s.wantAnswer(noon, "first", 1, protocol.SeatHeld)
	s.wantAnswer(noon, "first", 2, protocol.SeatRefused)
	s.wantAnswer(noon, "other", 1, protocol.SeatRefused)
	s.SeatChanged(noon, "other", s.message(1, protocol.SeatFree))
	s.SeatChanged(noon, "first", s.message(2, protocol.SeatFree))
	if s.reserve(noon, 2) || s.use(noon, "first", 2) || s.use(noon, "other", 1) {
		t.Error("the seat serves another attempt")
	}
	if !s.use(noon, "first", 1) || s.use(noon, "first", 1) {
		t.Error("want the seat to be used exactly once")
	}
	s.Ended(noon, s.job, protocol.Key{}, time.Second)
	s.wantAnswer(noon, "first", 1, protocol.SeatRefused)
}

func TestIdleSeatIsNotLive(t *testing.T) {
	s := newSeatBench(t)
	s.reserve(noon, 1)
	s.wantAnswer(noon, "first", 1, protocol.SeatHeld)
	s.use(noon, "first", 1)
	for _, idle := range []bool{false, true, false} {
		s.SetSeatIdle(s.job, protocol.Key{}, idle)
		if live := s.Live(s.job); (len(live) == 0) != idle {
			t.Errorf("the seat is idle: %v, but the live tasks are %v", idle, live)
		}
		s.wantFree(false)
	}
}

func TestOnlyUnusedSeatsEndByThemselves(t *testing.T) {
	later := noon.Add(time.Second)
	for name, c := range map[string]struct {
		at    time.Time
		event func(*seatBench) []effect.Effect
		stops bool
	}{
		"silence": {noon.Add(seatTTL), func(*seatBench) []effect.Effect { return nil }, false},
		"freed": {later, func(s *seatBench) []effect.Effect {
			return s.SeatChanged(later, "first", s.message(1, protocol.SeatFree))
		}, false},
		"pause":   {later, func(s *seatBench) []effect.Effect { return s.Pause() }, true},
		"drain":   {later, func(s *seatBench) []effect.Effect { return s.Drain(true) }, true},
		"job end": {later, func(s *seatBench) []effect.Effect { return s.Drop(s.job) }, true},
	} {
		for _, used := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				s := newSeatBench(t)
				s.reserve(noon, 1)
				s.wantAnswer(noon, "first", 1, protocol.SeatHeld)
				if used {
					if e, _ := s.UseSeat(noon, "first", s.job, protocol.Key{}, 1); len(e.GPUs) != 1 || e.Memory != 60 {
						t.Errorf("the rank gets %+v", e)
					}
				}
				out := append(c.event(s), s.Tick(c.at, "self", nil, protocol.Needs{})...)
				if s.wantFree(!used); used && hasEffect[effect.Stop](out) != c.stops {
					t.Errorf("the effects are %+v", out)
				}
				if used {
					out = append(out, s.Ended(c.at, s.job, protocol.Key{}, time.Second)...)
				}
				if s.wantFree(true); hasEffect[effect.GaveBack](out) || s.Held() > 0 || s.use(c.at, "first", 1) {
					t.Errorf("the seat has left something behind: %+v", out)
				}
			})
		}
	}
}

func TestSeatWaitsForACall(t *testing.T) {
	s := newSeatBench(t)
	s.AskSlot(noon, 7, Caller{Peer: "client"})
	s.reserve(noon, 1)
	s.wantAnswer(noon, "first", 1, protocol.SeatQueued)
	later := noon.Add(time.Second)
	if s.use(noon, "first", 1) || !s.SlotWanted(later, 7) {
		t.Error("want the call to yield before the rank starts")
	}
	thief := protocol.Needs{Kinds: s.needs.Kinds, Cores: 2, Memory: 100, GPUs: []protocol.GPU{{ID: "0"}}}
	if out := s.giveHalf(later, "thief", 1, 2, thief); out != nil {
		t.Errorf("the seat was stolen: %+v", out)
	}
	s.GiveSlot(later, 7)
	s.wantAnswer(later, "first", 1, protocol.SeatHeld)
}

func TestFirstRankStartsWithAllSeatsOrReturnsItsTask(t *testing.T) {
	for _, answer := range []protocol.SeatStep{protocol.SeatHeld, protocol.SeatQueued, protocol.SeatRefused} {
		s := newSeatBench(t)
		s.reserve(noon, 1)
		award := &protocol.Award{Job: s.job, Reservation: 1, Tasks: []protocol.Awarded{{}}, Turn: s.turn, Others: []peer.ID{"other"}}
		if out := s.Awarded(noon, "coordinator", award, func(protocol.Key) protocol.Needs { return s.needs }); hasEffect[effect.Start](out) {
			t.Fatal("the first rank starts alone")
		}
		out := s.SeatChanged(noon, "other", s.message(1, answer))
		out = append(out, s.Tick(noon.Add(SeatSilence), "self", nil, protocol.Needs{})...)
		starts := answer == protocol.SeatHeld
		if s.wantFree(!starts); hasEffect[effect.Start](out) != starts || hasEffect[effect.GaveBack](out) == starts {
			t.Errorf("the effects of the answer %d are %+v", answer, out)
		}
	}
}
