package view

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

func TestViewTakesReportsInOrder(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	_, self := meshtest.NewKey(t)
	_, p := meshtest.NewKey(t)
	v := New(self, func(peer.ID) bool { return true })
	said := func(boot, seq uint64, cores int, whole bool) bool {
		r := load.Report{Boot: boot, Seq: seq, TTL: 10, Load: load.Load{Running: int(seq)}, CapabilitiesID: []byte{byte(cores)}}
		if whole {
			r.Capabilities = &load.Capabilities{Has: protocol.Needs{Cores: cores}}
		}
		fresh, _ := v.ApplyReport(p, r, now)
		return fresh
	}
	has := func() (running, cores int) {
		l := v.known[p].hints.load
		return l.Running, l.Has.Cores
	}
	if said(7, 1, 2, true) {
		t.Error("a report from an unknown member was accepted")
	}
	v.MarkUp(p, Meta{Boot: 7}, now)
	for i, s := range []struct {
		boot, seq uint64
		cores     int
		whole     bool
		fresh     bool
		running   int
		shows     int
	}{
		{7, 5, 2, true, true, 5, 2}, {7, 6, 2, false, true, 6, 2}, {7, 4, 9, true, false, 6, 2}, {6, 9, 9, true, false, 6, 2},
		{7, 7, 3, false, true, 7, 0}, {7, 8, 3, true, true, 8, 3},
	} {
		fresh := said(s.boot, s.seq, s.cores, s.whole)
		if running, cores := has(); fresh != s.fresh || running != s.running || cores != s.shows {
			t.Errorf("report %d: fresh %v, %d running, %d cores", i, fresh, running, cores)
		}
	}
	v.Refresh(now.Add(11 * time.Second))
	if running, cores := has(); running != 0 || cores != 0 {
		t.Error("an expired report still counts")
	}
	v.MarkUp(p, Meta{Boot: 8}, now)
	if !said(8, 1, 1, true) {
		t.Error("a restarted member's first report was refused")
	}
}

// TestJustReturned checks which members count as having just returned, so that their suspicions are
// not shown.
func TestJustReturned(t *testing.T) {
	now := time.Now()
	_, self := meshtest.NewKey(t)
	_, p := meshtest.NewKey(t)
	v := New(self, func(peer.ID) bool { return true })
	v.MarkUp(self, Meta{Boot: 1}, now.Add(-time.Minute))
	v.MarkUp(p, Meta{Boot: 7}, now.Add(-time.Minute))
	if v.JustReturned(p.String(), now) || v.JustReturned(self.String(), now) {
		t.Error("a member that never left counts as just returned")
	}
	v.MarkDown(p, now.Add(-time.Second))
	v.MarkUp(p, Meta{Boot: 7}, now)
	v.RecordWake(now)
	for _, id := range []peer.ID{p, self} {
		if !v.JustReturned(id.String(), now) || v.JustReturned(id.String(), now.Add(returnGrace)) {
			t.Errorf("%s is just back %v, and later %v", id, v.JustReturned(id.String(), now), v.JustReturned(id.String(), now.Add(returnGrace)))
		}
	}
}

func TestSuspicionReasons(t *testing.T) {
	now := time.Now()
	_, self := meshtest.NewKey(t)
	_, p := meshtest.NewKey(t)
	v := New(self, func(peer.ID) bool { return true })
	v.MarkUp(self, Meta{Boot: 1}, now)
	v.MarkUp(p, Meta{Boot: 7}, now)
	until := now.Add(time.Hour)
	for _, s := range []struct {
		name         string
		do           func()
		state, doubt string
		alive        bool
	}{
		{"suspected", func() { v.RecordSuspicion(p, 5, until) }, StateSuspect, DoubtProbes, true},
		{"alive in the same incarnation", func() { v.RecordAlive(p, 5) }, StateSuspect, DoubtProbes, true},
		{"refuted", func() { v.RecordAlive(p, 6) }, StateAlive, "", true},
		{"suspected in an old incarnation", func() { v.RecordSuspicion(p, 5, until) }, StateAlive, "", true},
		{"unreachable", func() { v.MarkUnreachable(p) }, StateSuspect, DoubtConnection, false},
		{"also suspected", func() { v.RecordSuspicion(p, 6, until) }, StateSuspect, DoubtConnection, false},
		{"reached", func() { v.MarkConnected(p, now) }, StateSuspect, DoubtProbes, true},
		{"expired suspicion", func() { v.RecordSuspicion(p, 6, now) }, StateAlive, "", true},
		{"declared dead", func() { v.RecordSuspicion(p, 6, until); v.MarkDown(p, now) }, StateDead, "", false},
		{"suspected while dead", func() { v.RecordSuspicion(p, 6, until) }, StateDead, "", false},
		{"back in the same incarnation", func() { v.MarkUp(p, Meta{Boot: 7}, now) }, StateAlive, "", true},
		{"suspected again", func() { v.RecordSuspicion(p, 6, until) }, StateSuspect, DoubtProbes, true},
		{"restarted", func() { v.MarkUp(p, Meta{Boot: 8}, now) }, StateAlive, "", true},
	} {
		s.do()
		members := v.Members()
		m := members[slices.IndexFunc(members, func(m Member) bool { return m.ID == p })]
		if m.State != s.state || m.Doubt != s.doubt || slices.Contains(v.Live(), p) != s.alive {
			t.Errorf("%s: %s for its %q, alive %v", s.name, m.State, m.Doubt, v.Live())
		}
	}
}
