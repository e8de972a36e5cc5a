package placement

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// Settlement decides when a job may be recorded as final: when enough live nodes hold each block of
// its result, together with the receipt that identifies it (rules R2 and R5). It first places the
// parts of the result, each as a whole DAG, and then the blocks that link them. No node has to hold
// the entire result.
type Settlement struct {
	last    []protocol.CID
	want    int
	alive   []peer.ID
	storing []peer.ID
	key     string
	place   *Placement // for the parts, and then for the linking blocks
	parts   int        // the target for the parts, once it has been reached
	ended   bool
	why     string
	lost    bool

	portables rendezvous.Portables // see RankLast
}

// NewSettlement returns the settlement of a job's parts, and of the blocks in last that link them,
// on want nodes. Existing holders count first, followed by the storing nodes in the job's rank order.
func NewSettlement(job protocol.CID, parts, last []protocol.CID, want int, alive, storing []peer.ID) *Settlement {
	s := &Settlement{last: last, want: want, alive: alive, storing: storing, key: string(job)}
	if slices.Equal(parts, last) { // the concatenation of one file is that file
		s.place = NewGathering(s.key, last, want, alive, storing)
		s.place.last = true
	} else {
		s.place = NewPlacement(s.key, parts, want, alive, storing)
	}
	return s
}

// SetPartSize is like [Hedge.SetCopySize], for the parts.
func (s *Settlement) SetPartSize(bytes int64) { s.place.hedgeDelay = timing.CopyHedgeDelay(bytes) }

// SetNodes sets the live nodes.
func (s *Settlement) SetNodes(now time.Time, alive []peer.ID) []effect.Effect {
	s.alive = alive
	return s.step(now, s.place.SetNodes(now, alive))
}

// Alive records a heartbeat from a node that is making a copy.
func (s *Settlement) Alive(now time.Time, id peer.ID) { s.place.Alive(now, id) }

// Answered handles the reply to an Ask. It ignores a late reply about the parts once the linking
// blocks are being placed.
func (s *Settlement) Answered(now time.Time, r effect.Reply) []effect.Effect {
	if r.Ask.Last != s.place.last && r.Gone == "" {
		return nil
	}
	return s.step(now, s.place.Answered(now, r))
}

// Tick advances the settlement and returns the requests that are due.
func (s *Settlement) Tick(now time.Time) []effect.Effect { return s.step(now, s.place.Tick(now)) }

// step moves from the parts to the linking blocks, and from those to the end.
func (s *Settlement) step(now time.Time, out []effect.Effect) []effect.Effect {
	if s.ended || !s.place.Ended() {
		return out
	}
	p := s.place.Result()
	switch {
	case !p.Enough():
		s.ended = true
		s.lost = len(p.Lost) > 0
		s.why = fmt.Sprintf("%s %s of the result: %s", p.holdersText(), p.Lacks, p.Why)
	case s.place.last:
		s.ended = true
	default: // the linking blocks are stored singly
		s.parts = p.Want
		s.place = NewJoining(s.key, s.last, s.want, s.alive, s.storing)
		s.place.last = true
		s.place.RankLast(s.portables)
		out = append(out, s.place.Tick(now)...)
	}
	return out
}

// Ended reports whether the settlement has succeeded or failed.
func (s *Settlement) Ended() bool { return s.ended }

// Failed returns the reason that the job must not be recorded as final, or "".
func (s *Settlement) Failed() string { return s.why }

// Lost reports whether the settlement failed because no node holds some block.
func (s *Settlement) Lost() bool { return s.lost }

// Copies returns the number of nodes that hold each block of the result. It is the lower count of
// the two placements, because a node that was full or offline for a part may still hold the linking
// blocks.
func (s *Settlement) Copies() int {
	if s.parts > 0 {
		return min(s.parts, s.place.Copies())
	}
	return s.place.Copies()
}
