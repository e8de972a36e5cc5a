package view

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

func TestViewStates(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	_, self := meshtest.NewKey(t)
	_, p := meshtest.NewKey(t)
	v := New(self, func(peer.ID) bool { return true })
	v.MarkUp(self, Meta{Boot: 1}, now)
	steps := []struct {
		name  string
		do    func()
		state string
	}{
		{"joined", func() { v.MarkUp(p, Meta{Boot: 7}, now) }, StateAlive},
		{"unreachable", func() { v.MarkUnreachable(p) }, StateSuspect},
		{"reached again", func() { v.MarkConnected(p, now) }, StateAlive},
		{"declared dead", func() { v.MarkDown(p, now) }, StateDead},
		{"refuted", func() { v.MarkUp(p, Meta{Boot: 7}, now) }, StateAlive},
		{"an old farewell", func() { v.MarkLeft(p, 6, now) }, StateAlive},
		{"a farewell", func() { v.MarkLeft(p, 7, now) }, StateLeft},
		{"outdated alive message", func() { v.MarkUp(p, Meta{Boot: 7}, now) }, StateLeft},
		{"restarted", func() { v.MarkUp(p, Meta{Boot: 8}, now) }, StateAlive},
		{"kept while up", func() { v.Refresh(now.Add(2 * DeadRetention)) }, StateAlive},
		{"gone", func() { v.MarkDown(p, now); v.Refresh(now.Add(2 * DeadRetention)) }, ""},
	}
	for _, s := range steps {
		changed, before := v.Change(), v.Live()
		s.do()
		if state, _ := v.State(p); state != s.state {
			t.Fatalf("%s: %q, want %q", s.name, state, s.state)
		}
		if got := slices.Contains(v.Live(), p); got != (s.state == StateAlive) {
			t.Errorf("%s: alive %v", s.name, got)
		}
		select {
		case <-changed:
			if slices.Equal(before, v.Live()) {
				t.Errorf("%s: nothing changed", s.name)
			}
		default:
			if !slices.Equal(before, v.Live()) {
				t.Errorf("%s: a change was not signaled", s.name)
			}
		}
	}
}

// TestWhileEndsWithTheMember checks that callers do not wait for a hung member.
func TestWhileEndsWithTheMember(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	_, self := meshtest.NewKey(t)
	_, p := meshtest.NewKey(t)
	_, stranger := meshtest.NewKey(t)
	v := New(self, func(peer.ID) bool { return true })
	v.MarkUp(self, Meta{Boot: 1}, now)
	v.MarkUp(p, Meta{Boot: 7}, now)
	ctx, cancel := v.While(t.Context(), func() bool { return v.Gone(p) })
	defer cancel()
	unknown, end := v.While(t.Context(), func() bool { return v.Gone(stranger) })
	if ctx.Err() != nil {
		t.Fatalf("it ended with the member alive: %v", context.Cause(ctx))
	}
	v.MarkDown(p, now)
	<-ctx.Done()
	if err := context.Cause(ctx); !errors.Is(err, ErrGone) {
		t.Errorf("it ended with %v", err)
	}
	late, cancel := v.While(t.Context(), func() bool { return v.Gone(p) }) // as for a caller with an outdated member list
	defer cancel()
	<-late.Done()
	if err := context.Cause(late); !errors.Is(err, ErrGone) {
		t.Errorf("one begun late ended with %v", err)
	}
	if unknown.Err() != nil {
		t.Error("the context ended for an unknown peer")
	}
	end()
	<-unknown.Done()
}

func TestMetaFits(t *testing.T) {
	long := ma.StringCast("/ip6/2001:db8:ffff:ffff:ffff:ffff:ffff:ffff/tcp/65535")
	m := Meta{Name: string(bytes.Repeat([]byte("n"), MaxName)), Version: string(bytes.Repeat([]byte("v"), MaxVersion)), Boot: 1 << 63, Slots: MaxSlots}
	for range link.MaxAddrs {
		m.Addrs = append(m.Addrs, long.Bytes())
	}
	for _, limit := range []int{512, 200} {
		b := m.Encode(limit)
		got, err := DecodeMeta(b)
		if err != nil || len(b) > limit || got.Boot != m.Boot {
			t.Errorf("limit %d: %d bytes, %v", limit, len(b), err)
		}
	}
}

// TestDrainingIsAChange checks that the view signals a change when a member starts draining, but
// not when it repeats that.
func TestDrainingIsAChange(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	_, self := meshtest.NewKey(t)
	_, p := meshtest.NewKey(t)
	v := New(self, func(peer.ID) bool { return true })
	v.MarkUp(self, Meta{Boot: 1}, now)
	v.MarkUp(p, Meta{Boot: 7}, now)
	told := func() bool {
		changed := v.Change()
		v.MarkUp(p, Meta{Boot: 7, Draining: true}, now)
		select {
		case <-changed:
			return true
		default:
			return false
		}
	}
	if !told() || !v.Draining(p) {
		t.Error("the start of draining was not signaled")
	}
	if told() {
		t.Error("unchanged draining was signaled")
	}
}

// TestSilent checks that only members that are both dead and silent are reported.
func TestSilent(t *testing.T) {
	v := New("self", func(peer.ID) bool { return true })
	old := time.Now().Add(-10 * time.Second)
	for _, p := range []peer.ID{"self", "dead", "talking", "alive", "reached", "just dead"} {
		v.MarkUp(p, Meta{Boot: 1}, old)
	}
	for _, p := range []peer.ID{"dead", "talking", "reached"} {
		v.MarkDown(p, old)
	}
	v.MarkDown("just dead", time.Now())
	v.MarkHeard("talking")
	v.MarkConnected("reached", time.Now())
	if got := v.Silent(time.Now(), 5*time.Second); !slices.Equal(got, []peer.ID{"dead"}) {
		t.Errorf("silent are %v, not the dead one alone", got)
	}
}

func FuzzDecodeMeta(f *testing.F) {
	f.Add(Meta{Name: "a", Addrs: [][]byte{{4, 127, 0, 0, 1, 6, 0, 1}}}.Encode(512))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := DecodeMeta(b); err == nil && len(m.Multiaddrs()) > link.MaxAddrs {
			t.Fatal("too many addresses")
		}
	})
}
