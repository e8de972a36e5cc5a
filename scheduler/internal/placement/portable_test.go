package placement

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// lab has four laptops, of which the first three hold the root, and then some servers.
type lab struct {
	ids       []peer.ID
	portables rendezvous.Portables
	states    map[peer.ID]string // ok, slow, full, hung or refusing
	holds     map[peer.ID]bool
	committed map[peer.ID]bool
}

func newLab(servers ...string) *lab {
	l := &lab{
		ids: effecttest.Peers(4 + len(servers)), portables: rendezvous.Portables{},
		states: map[peer.ID]string{}, holds: map[peer.ID]bool{}, committed: map[peer.ID]bool{},
	}
	for i, id := range l.ids[:4] {
		l.portables[id], l.holds[id] = true, i < 3
	}
	for i, state := range servers {
		l.states[l.ids[4+i]] = state
	}
	return l
}

func (l *lab) answer(a effect.Ask, _ time.Time) (effect.Reply, time.Duration) {
	state, delay := l.states[a.To], time.Millisecond
	if state == "slow" {
		delay = 2 * time.Second
	}
	r := effect.Reply{Ask: a, Boot: 1, Full: state == "full"}
	switch {
	case state == "hung":
		return r, 0
	case a.Question == effect.AskHeld:
		r.Held = slices.Repeat([]bool{l.holds[a.To]}, len(a.Roots)+len(a.Blocks))
	case state == "full" || state == "refusing":
		r.Refused = state
	case a.Question == effect.AskCommit:
		l.committed[a.To] = true
	default:
		l.holds[a.To] = true
	}
	return r, delay
}

func (l *lab) onServers(has map[peer.ID]bool) int {
	return len(slices.DeleteFunc(l.portables.Stationary(l.ids), func(id peer.ID) bool { return !has[id] }))
}

var labCases = []struct {
	servers   []string
	succeeds  bool
	onServers int
}{
	{nil, true, 0},
	{[]string{"ok"}, true, 1},
	{[]string{"ok", "ok"}, true, 2},
	{[]string{"ok", "ok", "ok", "ok"}, true, 3},
	{[]string{"slow"}, true, 1},
	{[]string{"hung", "ok"}, true, 1},
	{[]string{"full", "ok"}, true, 1},
	{[]string{"full"}, true, 0},
	{[]string{"hung"}, false, 0},
	{[]string{"refusing"}, false, 0},
}

func TestLaptopsAloneDoNotCompleteAPlacement(t *testing.T) {
	for _, c := range labCases {
		l := newLab(c.servers...)
		p := NewPlacement("key", []protocol.CID{someRoot}, 3, l.ids, l.ids)
		p.RankLast(l.portables)
		effecttest.Play(p, noon, l.answer)
		r := p.Result()
		if r.Enough() != c.succeeds || l.onServers(l.holds) != c.onServers || l.holds[l.ids[3]] {
			t.Errorf("%v: the holders are %v after %+v", c.servers, l.holds, r)
		}
		if strings.Contains(r.holdersText(), "no stationary node") == c.succeeds {
			t.Errorf("%v: the outcome is that %s the root", c.servers, r.holdersText())
		}
		if skipped := slices.Equal(c.servers, []string{"full"}); (len(r.Skipped) > 0) != skipped {
			t.Errorf("%v: these were skipped: %v", c.servers, r.Skipped)
		}
	}
}

func TestLaptopsAloneDoNotSettleAResult(t *testing.T) {
	for _, c := range labCases {
		l := newLab(c.servers...)
		s := NewSettlement("job", []protocol.CID{someRoot}, []protocol.CID{"links"}, 3, l.ids, l.ids)
		s.RankLast(l.portables)
		effecttest.Play(s, noon, l.answer)
		if (s.Failed() == "") != c.succeeds || l.onServers(l.holds) != c.onServers {
			t.Errorf("%v: the holders are %v after %q", c.servers, l.holds, s.Failed())
		}
	}
}

// TestLaptopCommitsOnAServer covers a single copy too, for which the laptop's own would otherwise do.
func TestLaptopCommitsOnAServer(t *testing.T) {
	for _, c := range labCases {
		for _, copies := range []int{1, 3} {
			l := newLab(c.servers...)
			commit := NewCommit("job", []protocol.CID{someRoot}, copies, l.ids[0], l.ids, l.ids)
			commit.RankLast(l.portables)
			effecttest.Play(commit, noon, l.answer)
			succeeded := commit.Ended() && commit.Failed() == ""
			if succeeded != c.succeeds || (l.onServers(l.committed) > 0) != (c.onServers > 0) {
				t.Errorf("%v, %d copies: these have the fact: %v, after %q", c.servers, copies, l.committed, commit.Failed())
			}
		}
	}
}

func TestHedgeWaitsForASlowServer(t *testing.T) {
	h := NewHedge(1, []peer.ID{"server", "laptop"}, 2)
	h.RequireStationary(rendezvous.Portables{"laptop": true})
	h.Tick(noon)
	if asked := h.Tick(noon.Add(time.Second)); !slices.Equal(asked, []peer.ID{"laptop"}) {
		t.Fatalf("after a second, these are asked: %v", asked)
	}
	if h.Answered("laptop", ""); h.Ended() {
		t.Error("the laptop's answer ended the hedge")
	}
	if h.Answered("server", ""); !h.Ended() {
		t.Error("the server's answer did not")
	}
}

func TestHedgeGivesUpOnASilentServer(t *testing.T) {
	for name, c := range map[string]struct {
		begin func(*Hedge, rendezvous.Portables)
		wait  time.Duration
	}{
		"preferred": {(*Hedge).PreferStationary, timing.HeartbeatTimeout},
		"required":  {(*Hedge).RequireStationary, silenceTimeout},
	} {
		h := NewHedge(2, []peer.ID{"server", "laptop", "other"}, 2)
		c.begin(h, rendezvous.Portables{"laptop": true, "other": true})
		tick := func(now time.Time) {
			for _, id := range h.Tick(now) {
				if id != "server" {
					h.Answered(id, "")
				}
			}
		}
		tick(noon)
		lastHeartbeat := noon.Add(time.Minute)
		h.Alive(lastHeartbeat, "server")

		tick(lastHeartbeat.Add(c.wait - 1))
		if h.Ended() {
			t.Errorf("%s: the hedge ended early", name)
		}
		tick(lastHeartbeat.Add(c.wait))
		if !h.Ended() {
			t.Errorf("%s: the hedge waits for more than %v", name, c.wait)
		}
	}
}

// TestCommitNamesASilentServer hangs the server once it holds the closure.
func TestCommitNamesASilentServer(t *testing.T) {
	l := newLab("ok")
	server := l.ids[4]
	commit := NewCommit("job", []protocol.CID{someRoot}, 3, l.ids[0], l.ids, l.ids)
	commit.RankLast(l.portables)
	effecttest.Play(commit, noon, func(a effect.Ask, now time.Time) (effect.Reply, time.Duration) {
		if a.Question == effect.AskKeep {
			l.states[server] = "hung"
		}
		return l.answer(a, now)
	})
	if !strings.Contains(commit.Failed(), server.String()) {
		t.Errorf("the commit has ended: %v, with %q", commit.Ended(), commit.Failed())
	}
}
