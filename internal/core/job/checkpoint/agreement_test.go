package checkpoint

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// simulatedRank is a rank whose messages take any time, but keep their order.
type simulatedRank struct {
	change      uint64
	busy, ended bool
	announced   Report
	requests    []uint64
	reports     []Report
}

func partOf(rank int, change uint64) protocol.CID { return protocol.CID(fmt.Sprint(rank, "/", change)) }

// look does what Part.step does.
func (r *simulatedRank) look(rank int) {
	if r.ended {
		return
	}
	now := Report{Kind: partQuiet, Change: r.change}
	if r.busy {
		now.Kind = partBusy
	}
	if now != r.announced {
		r.announced = now
		r.reports = append(r.reports, now)
	}
	for _, change := range r.requests {
		answer := Report{Kind: partRefused}
		if change == r.change && !r.busy {
			answer = Report{Kind: partStored, Change: change, Part: partOf(rank, change)}
		}
		r.reports = append(r.reports, answer)
	}
	r.requests = nil
}

type simulation struct {
	*agreement
	t       *testing.T
	ranks   []simulatedRank
	moments [][]uint64 // the changes whenever no rank was busy, from the last cut on
}

func (s *simulation) noteMoment() {
	var changes []uint64
	for _, r := range s.ranks {
		if r.busy {
			return
		}
		changes = append(changes, r.change)
	}
	s.moments = append(s.moments, changes)
}

func (s *simulation) deliver(rank int) {
	if r := &s.ranks[rank]; len(r.reports) > 0 {
		s.hear(rank, r.reports[0])
		r.reports = r.reports[1:]
	}
}

// lead does what Gathering.step does, and checks the invariants.
func (s *simulation) lead(saves bool) {
	requests, c := s.next()
	for rank, change := range requests {
		if len(s.ranks[rank].requests) > 0 {
			s.t.Fatalf("rank %d has two requests", rank)
		}
		s.ranks[rank].requests = []uint64{change}
	}
	if c == nil {
		return
	}
	at := slices.IndexFunc(s.moments, func(changes []uint64) bool { return slices.Equal(changes, c.changes) })
	if at < 0 {
		s.t.Fatalf("the cut %v is of no quiet moment since the last", c.changes)
	}
	s.moments = s.moments[at:]
	for rank, part := range c.parts {
		if part != partOf(rank, c.changes[rank]) {
			s.t.Fatalf("the cut %v has a wrong part of rank %d", c.changes, rank)
		}
	}
	if saves {
		s.saved = c.changes
	}
}

func (s *simulation) randomStep(random *rand.Rand) {
	rank := random.IntN(len(s.ranks))
	r := &s.ranks[rank]
	switch n := random.IntN(400); {
	case n < 120:
		s.deliver(rank)
	case n < 200:
		s.lead(n%8 > 0)
	case r.ended:
	case n < 300:
		r.look(rank)
	case n < 380:
		r.busy = false
	case n < 399:
		r.change++
		r.busy = true
	case r.busy:
		r.ended = true
		r.reports = append(r.reports, Report{Kind: partLost})
	default:
		r.ended = true
		r.reports = append(r.reports, Report{Kind: partFinal, Change: r.change, Part: partOf(rank, r.change)})
	}
	s.noteMoment()
}

func TestCutsAreOfOneMoment(t *testing.T) {
	const steps = 400
	for seed := range uint64(500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			n := 2 + random.IntN(3)
			s := &simulation{agreement: newAgreement(n), t: t, ranks: make([]simulatedRank, n)}
			for rank := range n {
				s.hear(rank, Report{Kind: partBusy})
			}
			s.noteMoment()
			for range steps {
				s.randomStep(random)
			}

			for i := range steps { // the ranks write no more
				s.ranks[i%n].look(i % n)
				s.deliver(i % n)
				s.lead(true)
			}
			isQuiet := !slices.ContainsFunc(s.ranks, func(r simulatedRank) bool { return r.busy })
			if last := s.moments[len(s.moments)-1]; isQuiet && !slices.Equal(s.saved, last) {
				t.Errorf("saved %v, but the ranks rest at %v", s.saved, last)
			}
		})
	}
}

func TestRankOfAnEarlierReleaseIsNotAwaited(t *testing.T) {
	a := newAgreement(2)
	a.leave(1)
	a.hear(0, Report{Kind: partQuiet, Change: 1})
	if requests, _ := a.next(); !maps.Equal(requests, map[int]uint64{0: 1}) {
		t.Fatalf("requested %v", requests)
	}
	a.hear(0, Report{Kind: partStored, Change: 1, Part: partOf(0, 1)})
	if _, c := a.next(); c == nil || c.parts[1].Defined() {
		t.Errorf("agreed on %v", c)
	}
}
