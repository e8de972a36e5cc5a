package mesh

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

func TestDoorsHaveBounds(t *testing.T) {
	d := newDirectory("home", nil)
	b := newBridge("self", nil, d, newBook("self", nil), nil)
	now := time.Now()
	name := func(i int) peer.ID { return peer.ID(fmt.Sprint("p", i)) }
	for i := range maxDoors + 2 {
		d.place(name(i), "attic")
	}
	for i := range maxDoors {
		if !b.admitAt(name(i), now) {
			t.Fatalf("door %d of %d is full", i, maxDoors)
		}
	}
	if b.admitAt(name(maxDoors), now) {
		t.Error("one more than there is room for has this node as its bridge")
	}
	if !b.admitAt(name(0), now) || !b.inUse(name(0)) || b.inUse(name(maxDoors)) {
		t.Error("who has a place lost it, or who has none is thought to have one")
	}
	if d.place("mate", "home"); !b.admitAt("mate", now) {
		t.Error("a member of this region is turned away")
	}
	now = now.Add(doorFor + time.Second)
	if !b.admitAt(name(maxDoors), now) || b.inUse(name(0)) {
		t.Error("a place that nobody uses any more is kept")
	}
}

func TestRestsGrow(t *testing.T) {
	now := time.Now()
	var r rest
	for want := fullRest; want <= longRest; want *= 2 {
		r = r.again(now)
		if wait := r.until.Sub(now); wait < want/2 || wait > want {
			t.Errorf("a rest of %s, want %s", wait, want)
		}
	}
	if r = r.again(now); r.long != longRest {
		t.Errorf("the longest rest is %s", r.long)
	}
}

func TestNewCountIsToldOnceItStands(t *testing.T) {
	var p population
	now := time.Now()
	for i, c := range []struct {
		count int
		after time.Duration
		want  bool
	}{{1, 0, false}, {1, newsSoon, true}, {1, newsSoon, false}, {2, newsSoon, false}, {3, newsSoon, false}, {3, newsSoon, true}, {3, time.Hour, false}} {
		now = now.Add(c.after)
		if got := p.settled(c.count, now); got != c.want {
			t.Errorf("look %d at a count of %d: told is %t", i, c.count, got)
		}
	}
}

func TestUnknownRegionsAreToldFirst(t *testing.T) {
	var all, known []summary
	for i := range 3 * maxRumours {
		s := summary{Region: fmt.Sprint("region-", i)}
		if all = append(all, s); i >= maxRumours {
			known = append(known, s)
		}
	}
	told := someOf(all, known)
	if len(told) != maxRumours || slices.ContainsFunc(told, func(s summary) bool {
		return slices.ContainsFunc(known, func(k summary) bool { return k.Region == s.Region })
	}) {
		t.Errorf("%d are told: %v", len(told), told)
	}
}

// TestContactsElsewhereAreNoNeighbours: what others say of where a member is
// keeps it from being dialed, until it, or its region, says otherwise.
func TestContactsElsewhereAreNoNeighbours(t *testing.T) {
	m := &Mesh{id: &identity{region: "home"}, places: newDirectory("home", nil), book: newBook("self", nil)}
	b := newBridge("self", nil, m.places, m.book, nil)
	addrs := []ma.Multiaddr{ma.StringCast("/ip4/10.0.0.1/tcp/1")}
	m.book.hint("p", addrs, time.Now())
	if m.elsewhere("p") {
		t.Error("a member of whom nothing was said is thought to be elsewhere")
	}
	m.book.place("p", "attic")
	if !m.elsewhere("p") {
		t.Error("a contact of another region is thought to be a neighbour")
	}
	if m.places.met("p", "home"); m.elsewhere("p") {
		t.Error("hearsay outweighs what the member itself has said")
	}
	if b.dir.foreign("p") {
		t.Error("the directory took hearsay for fact")
	}
}
