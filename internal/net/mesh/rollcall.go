package mesh

import (
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// Two nodes can run with one identity, when a folder was copied and both are started.
// Members take them for one: what is sent to it reaches either. Neither notices, since no
// node connects to itself. But each start has a boot ID of its own: so every node tells a
// few members its own now and then, and who hears two by turns tells both.

const (
	// rollEvery is how often a node does so, and rollSoon how often when a member has
	// heard another start of it lately: as a rule, its own last one.
	rollEvery = 10 * time.Second
	rollSoon  = 2 * time.Second
	// rollFor is how long a start is remembered that says nothing more.
	rollFor = 4 * rollEvery
	// twinFor is how long two starts count as running at once after the last sign of
	// it: while they do, there is one every rollSoon.
	twinFor = 2 * rollEvery
	// maxStarts bounds the starts of one member that are remembered.
	maxStarts = 4
)

// presence is what a node says of its start.
type presence struct {
	_     struct{} `cbor:",toarray"`
	Boot  uint64
	Name  string
	Addrs [][]byte
}

// rollAnswer is what a member says to it: which other starts of the same identity run, and
// whether there may be one, so that it is worth asking again soon.
type rollAnswer struct {
	_      struct{} `cbor:",toarray"`
	Others []presence
	Soon   bool
}

// rollcall is which starts of each member have spoken up lately. Its methods may be called
// from any goroutine.
type rollcall struct {
	mu     sync.Mutex
	starts map[peer.ID][]roll
}

type roll struct {
	presence
	at  time.Time // when it spoke last
	met time.Time // when it last did so after another start had spoken between: they run at once
}

// heard takes in what a start of p says. Of two that run at once each speaks again after
// the other, which no start does that has ended; the answer names those that did since this
// one spoke before.
func (r *rollcall) heard(p peer.ID, said presence, now time.Time) (answer rollAnswer, news bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.starts == nil {
		r.starts = map[peer.ID][]roll{}
	}
	r.forget(now)
	all := r.starts[p]
	self := roll{presence: said, at: now}
	if i := slices.IndexFunc(all, func(s roll) bool { return s.Boot == said.Boot }); i >= 0 {
		old := all[i]
		all = slices.Delete(all, i, i+1)
		for _, s := range all {
			if s.at.After(old.at) {
				answer.Others = append(answer.Others, s.presence)
			}
		}
		if self.met = old.met; len(answer.Others) > 0 {
			self.met, news = now, now.Sub(old.met) > rollFor
		}
	}
	answer.Soon = len(all) > 0
	r.starts[p] = append(all[max(0, len(all)-maxStarts+1):], self) // who spoke last stands last
	return answer, news
}

// forget drops starts that are silent. Called with the lock held.
func (r *rollcall) forget(now time.Time) {
	for p, all := range r.starts {
		all = slices.DeleteFunc(all, func(s roll) bool { return now.Sub(s.at) > rollFor })
		if r.starts[p] = all; len(all) == 0 {
			delete(r.starts, p)
		}
	}
}

// twins are the members that run twice, each by what its starts say of themselves.
func (r *rollcall) twins(now time.Time) map[peer.ID][]Twin {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(now)
	out := map[peer.ID][]Twin{}
	for p, all := range r.starts {
		var both []Twin
		for _, s := range all {
			if now.Sub(s.met) <= twinFor {
				both = append(both, s.twin(p))
			}
		}
		if len(both) > 1 {
			out[p] = both
		}
	}
	return out
}

// answerRoll serves what members say of their starts.
func (m *Mesh) answerRoll(s network.Stream) {
	defer func() { _ = s.Reset() }() // after Close, nothing is left to be reset
	p := s.Conn().RemotePeer()
	var said presence
	if !m.roster.isMember(p) || s.SetDeadline(time.Now().Add(reachTime)) != nil || readReach(s, &said) != nil || !said.bounded() {
		return
	}
	if s.Conn().IsClosed() {
		return // the last words of a start that has ended must not seem to follow those of the next
	}
	answer, news := m.rolls.heard(p, said, time.Now())
	if news {
		m.log.Warn("two nodes run with the identity of one member, as when a folder was copied; both are told", "peer", p, "name", said.Name)
	}
	if writeReach(s, answer) == nil {
		_ = s.Close()
	}
}

func (p *presence) bounded() bool {
	return len(p.Name) <= maxName && len(p.Addrs) <= maxRollAddrs && !slices.ContainsFunc(p.Addrs, func(b []byte) bool { return len(b) > maxAddrBytes })
}

// maxRollAddrs bounds the addresses that a start tells: for people, the best is enough.
const maxRollAddrs = 2

func (p *presence) twin(id peer.ID) Twin {
	return Twin{Name: p.Name, Addrs: withID(decodeAddrs(p.Addrs), id)}
}

func newPresence(cfg Config, addrs []ma.Multiaddr) presence {
	return presence{Boot: cfg.Boot, Name: cfg.Name, Addrs: encodeAddrs(addrs[:min(len(addrs), maxRollAddrs)])}
}
