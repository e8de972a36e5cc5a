package mesh

import (
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Memberlist gives a member up that does not refute an accusation in time, and sooner when
// a second one accuses it. But the accused learns of it by chance, from gossip, and so does
// the second accuser, when its turn comes to probe that member. So every accusation has
// some of the members who hear of it ask the accused at once: one that lives refutes it
// before others believe it, and one that is gone has its second accuser soon.

const (
	// witnesses is how many members ask one that is accused, on average.
	witnesses = 6
	// hearingFor is how long they wait for a sign of life at least, and hearingKept for how
	// long they remember having asked.
	hearingFor  = 150 * time.Millisecond
	hearingKept = 10 * time.Second
	// maxHearings bounds the members that are remembered so.
	maxHearings = 256
	// askedAlone is set in the numbers of these questions: memberlist counts its own from 1.
	askedAlone = 1 << 31
)

// question is a ping, with to whom the answer goes. Without an address, which means
// nothing here, there is none.
type question struct {
	SeqNo      uint32
	Node       string
	SourceAddr []byte
	SourcePort uint16
	SourceNode string
}

// hearing is the last one of a member.
type hearing struct {
	incarnation uint32 // in which it was accused
	began       time.Time
}

// hearings ask those who are accused. Their methods may be called from any goroutine.
type hearings struct {
	self    string // this node, and the region, as memberlist calls them
	label   string
	pulse   func(p peer.ID) *pulse
	members func() int
	slow    func(due, now time.Time) bool // see excuses
	silent  func(p peer.ID) time.Time     // since when p has not answered this node's probes; zero if it has
	send    func(p peer.ID, b []byte)
	// tell has this node's own failure detector hear something.
	tell func(b []byte)

	mu    sync.Mutex
	last  map[peer.ID]hearing
	asked map[peer.ID]time.Time // when who has not answered since was asked first
}

// shown looks through the messages of a packet, of this node or another, for accusations.
func (h *hearings) shown(list [][]byte, now time.Time) {
	for _, m := range list {
		var s standing
		if len(m) < 2 || m[0] != suspectMessage || decodeSwim(m, &s) != nil || s.Node == h.self {
			continue
		}
		if p, err := peer.Decode(s.Node); err == nil && h.opens(p, s.Incarnation, now) {
			h.hear(p, s, now)
		}
	}
}

// opens reports whether this accusation is new.
func (h *hearings) opens(p peer.ID, incarnation uint32, now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if old, known := h.last[p]; known && old.incarnation >= incarnation && now.Sub(old.began) < hearingKept {
		return false
	}
	if h.last == nil || len(h.last) >= maxHearings {
		h.last = map[peer.ID]hearing{}
	}
	h.last[p] = hearing{incarnation, now}
	return true
}

// hear asks p for a sign of life, if chance has this node do so, and joins in the
// accusation if none comes. The accuser asks too, so that p hears of it.
func (h *hearings) hear(p peer.ID, s standing, now time.Time) {
	own := s.From == h.self
	if !own && rand.N(max(1, h.members())) >= witnesses {
		return
	}
	h.ask(p, s, now)
	if own {
		return
	}
	wait := h.wait(p)
	time.AfterFunc(wait, func() {
		if !h.slow(now.Add(wait), time.Now()) {
			h.accuse(p, s.Incarnation, now)
		}
	})
}

// wait is how long p has to answer.
func (h *hearings) wait(p peer.ID) time.Duration { return max(hearingFor, h.pulse(p).patience()) }

// ask tells p what it is accused of, and wants a sign of life.
func (h *hearings) ask(p peer.ID, s standing, now time.Time) {
	heard := h.pulse(p).last()
	h.mu.Lock()
	if h.asked == nil || len(h.asked) >= maxHearings {
		h.asked = map[peer.ID]time.Time{}
	}
	if !h.asked[p].After(heard) {
		h.asked[p] = now
	}
	h.mu.Unlock()
	b := packetOf(h.label,
		message{pingMessage, question{askedAlone | rand.Uint32(), s.Node, net.ParseIP(nowhere), nowherePort, h.self}},
		message{suspectMessage, s})
	time.AfterFunc(0, func() { h.send(p, b) }) // the caller may hold memberlist's locks
}

// unanswered is since when p owes an answer: to this node's probes, or to what it was asked
// here. It is the zero time when something has come from p since.
func (h *hearings) unanswered(p peer.ID) time.Time {
	since, heard := h.silent(p), h.pulse(p).last()
	h.mu.Lock()
	defer h.mu.Unlock()
	if at := h.asked[p]; at.After(heard) && (since.IsZero() || at.Before(since)) {
		return at
	}
	return since
}

// appeal is for one whom others have given up: until when it is waited for. Whoever has not
// asked it in vain itself does so first, since a node that was cut off for a while brings
// old mistakes along.
func (h *hearings) appeal(p peer.ID, incarnation uint32, now time.Time) time.Time {
	since := h.unanswered(p)
	if since.IsZero() {
		h.ask(p, standing{Incarnation: incarnation, Node: p.String(), From: h.self}, now)
		since = now
	}
	return since.Add(h.wait(p))
}

// accuse has this node accuse p, unless something has come from it since then, or never.
func (h *hearings) accuse(p peer.ID, incarnation uint32, since time.Time) {
	if last := h.pulse(p).last(); last.IsZero() || last.After(since) {
		return
	}
	h.tell(packetOf(h.label, message{suspectMessage, standing{Incarnation: incarnation, Node: p.String(), From: h.self}}))
}
