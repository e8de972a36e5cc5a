package load

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

// TestLoadStaysInBudget checks that a member never exceeds its share, whatever its changes and
// report sizes.
func TestLoadStaysInBudget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n, slots := rapid.IntRange(1, 256).Draw(t, "members"), rapid.IntRange(1, 64).Draw(t, "slots")
		now := time.Unix(1_000_000, 0)
		began, sent, largest := now, 0, 0
		var p pacer
		for range 300 {
			now = now.Add(time.Duration(rapid.IntRange(1, 2000).Draw(t, "ms")) * time.Millisecond)
			size := rapid.IntRange(20, maxReport).Draw(t, "bytes")
			l := Load{Running: rapid.IntRange(0, 200).Draw(t, "running")}
			before := p.last
			if ok, _ := p.due(l, n, size, slots, rapid.Bool().Draw(t, "news"), now); ok {
				if !before.IsZero() && now.Sub(before) < minReportGap {
					t.Fatalf("two reports within %v", now.Sub(before))
				}
				p.sent(l, n, size, "", rapid.Bool().Draw(t, "whole"), 0.5, now)
				sent, largest = sent+size+loadOverhead, max(largest, size+loadOverhead)
			}
		}
		// The bucket starts full.
		full := max(float64(largest), share(n)*loadSpan.Seconds())
		if allowed := full + share(n)*now.Sub(began).Seconds(); float64(sent) > allowed+1 {
			t.Fatalf("one of %d members sent %d bytes in %v, want at most %.0f", n, sent, now.Sub(began), allowed)
		}
	})
}

// TestPaceWakesInTime checks that a report is due at the time that the pacer named.
func TestPaceWakesInTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n, size := rapid.IntRange(1, 256).Draw(t, "members"), rapid.IntRange(20, maxReport).Draw(t, "bytes")
		now := time.Unix(1_000_000, 0)
		var p pacer
		for i := range 20 {
			l := Load{Running: i * rapid.IntRange(0, 3).Draw(t, "running")}
			ok, at := p.due(l, n, size, 2, false, now)
			if !ok {
				ttl := reportTTL(n, size)
				if p.resting {
					ttl = maxReportTTL
				}
				if at.Sub(now) > ttl/2+2*time.Second {
					t.Fatalf("the next report is due in %v, and this one is good for %v", at.Sub(now), ttl)
				}
				now = at
				if ok, at = p.due(l, n, size, 2, false, now); !ok {
					t.Fatalf("due at %v, and then again only in %v", now, at.Sub(now))
				}
			}
			p.sent(l, n, size, "", false, rapid.Float64Range(0, 1).Draw(t, "jitter"), now)
		}
	})
}

func TestCapabilitiesAreSentWhenNeeded(t *testing.T) {
	var p pacer
	now := time.Unix(1_000_000, 0)
	say := func(id string, n int) (whole, news bool) {
		whole, news = p.needsCapabilities(id, 100, n)
		p.due(Load{}, n, 60, 2, news, now)
		now = now.Add(overlayWait)
		p.sent(Load{}, n, 60, id, whole, 0, now)
		return whole, news
	}
	steps := []struct {
		id          string
		n           int
		whole, news bool
	}{
		{"a", 2, true, true}, {"a", 2, false, false}, {"a", 3, true, true}, {"a", 2, false, false}, {"a", 3, true, true},
		{"b", 3, true, true}, {"b", 3, false, false}, {"b", 3, false, false}, {"b", 3, false, false}, {"b", 3, false, false}, {"b", 3, false, false},
		{"b", 3, false, false}, {"b", 3, false, false}, {"b", 3, true, false},
	}
	for i, s := range steps {
		if whole, news := say(s.id, s.n); whole != s.whole || news != s.news {
			t.Errorf("step %d: whole %v, news %v", i, whole, news)
		}
	}
}

func TestLongCapabilitiesAreTruncated(t *testing.T) {
	l := Load{Has: protocol.Needs{Cores: 2, Kinds: []protocol.ProgramKind{protocol.Func}}}
	if a := capabilitiesOf(l); a.Partial || !sameNeeds(a.Has, l.Has) {
		t.Errorf("short capabilities became %+v", a)
	}
	for i := range 2 * protocol.MaxFuncs {
		l.Has.Funcs = append(l.Has.Funcs, fmt.Sprintf("f%d", i))
	}
	if a := capabilitiesOf(l); !a.Partial || len(a.Has.Funcs) != protocol.MaxFuncs {
		t.Errorf("%d functions were reported, partial %v", len(a.Has.Funcs), a.Partial)
	}
	for i := range protocol.MaxLabels {
		l.Has.Labels = append(l.Has.Labels, fmt.Sprint(i)+strings.Repeat("x", protocol.MaxName-2))
	}
	a := capabilitiesOf(l)
	b := Report{Boot: 1 << 63, Seq: 1 << 62, TTL: 600, Load: l}.encode(a, true)
	if _, err := decodeReport(b); err != nil || !a.Partial || len(b) > maxReport {
		t.Errorf("%d bytes, partial %v, %v", len(b), a.Partial, err)
	}
	if len(l.Has.Labels) != protocol.MaxLabels {
		t.Error("what was announced has changed")
	}
}

func TestReportsOutOfBounds(t *testing.T) {
	good := Report{Boot: 1, Seq: 1, TTL: 10, Load: Load{Running: 1}}
	a := capabilitiesOf(Load{Has: protocol.Needs{Cores: 1}})
	if _, err := decodeReport(good.encode(a, true)); err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string]func(*Report){
		"no number":          func(r *Report) { r.Seq = 0 },
		"TTL too long":       func(r *Report) { r.TTL = 1 << 30 },
		"negative":           func(r *Report) { r.Load.Queued = -1 },
		"more than there is": func(r *Report) { r.Load.Bytes = 1 << 62 },
	} {
		r := good
		spoil(&r)
		if _, err := decodeReport(r.encode(a, true)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	other := good
	other.CapabilitiesID, other.Capabilities = a.id(), &Capabilities{Has: protocol.Needs{Cores: 7}}
	if _, err := decodeReport(protocol.Encode(other)); err == nil {
		t.Error("capabilities with the wrong hash were accepted")
	}
}
