package relay

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// maxAsked bounds the members that one dial asks. The next dial continues with the others.
	maxAsked = 6
	// A member that did not reach a target is asked again after a delay that grows by half, from
	// minAskDelay to maxAskDelay. A target that returns need not wait for that, because it dials too.
	minAskDelay = 500 * time.Millisecond
	maxAskDelay = 10 * time.Minute
	// detourDelay is how long a route through several relays is passed over. While a mesh forms or
	// heals, a shorter route usually appears in that time, and a connection cannot change its route.
	detourDelay = 10 * time.Second
	// maxDetour bounds offer.detour.
	maxDetour = 4
)

// candidate is a member that might relay.
type candidate struct {
	id      peer.ID
	since   time.Time // when the connection to it opened
	direct  bool      // that connection is not relayed
	carrier bool      // it relays another connection of this node
	public  bool      // it is connected at a public address
}

// promise estimates how likely the candidate is to reach a target that this node cannot dial. It
// affects only the order of asking.
func (c candidate) promise() int {
	switch {
	case !c.direct:
		return 0
	case c.carrier:
		return 3
	case c.public:
		return 2
	}
	return 1
}

// search is the state of the search for a relay to one target. It lasts until the target is connected.
// It makes no calls and is not safe for concurrent use.
type search struct {
	asked       map[peer.ID]asked
	firstDetour time.Time // since when routes through several relays have been offered; zero if none is
	detours     map[peer.ID]bool
	used        time.Time
}

type asked struct {
	at    time.Time
	delay time.Duration
}

func newSearch() *search { return &search{asked: map[peer.ID]asked{}, detours: map[peer.ID]bool{}} }

// next returns the candidates to ask now, and records that they were. Those that were asked least come
// first, so repeated dials reach all of them. A new connection is asked at once.
func (s *search) next(candidates []candidate, now time.Time) []candidate {
	s.used = now
	var due []candidate
	for _, c := range candidates {
		last := s.asked[c.id]
		if c.since.After(last.at) {
			delete(s.asked, c.id)
		} else if now.Sub(last.at) < last.delay {
			continue
		}
		due = append(due, c)
	}
	slices.SortStableFunc(due, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(s.asked[a.id].delay, s.asked[b.id].delay), cmp.Compare(b.promise(), a.promise()))
	})
	due = due[:min(len(due), maxAsked)]
	for _, c := range due {
		delay := s.asked[c.id].delay * 3 / 2
		s.asked[c.id] = asked{at: now, delay: min(max(delay, minAskDelay), maxAskDelay)}
	}
	return due
}

// accept records an offer, and reports whether it may be used now.
func (s *search) accept(o offer, now time.Time) bool {
	if !o.connected || o.detour > maxDetour {
		delete(s.detours, o.relay)
		return false
	}
	if o.detour == 0 {
		return true
	}
	if len(s.detours) == 0 {
		s.firstDetour = now
	}
	s.detours[o.relay] = true
	if now.Sub(s.firstDetour) >= detourDelay {
		return true
	}
	s.asked[o.relay] = asked{at: now, delay: minAskDelay}
	return false
}

// timeout returns how long to wait for a member's answer. It is short at first, because a dial to a
// dead node does not fail before that, and grows for the sake of slow links.
func (s *search) timeout(p peer.ID) time.Duration {
	return min(time.Second+s.asked[p].delay, setupTimeout)
}
