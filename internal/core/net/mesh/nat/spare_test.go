package nat

import (
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

func TestSparePortsDialEachOther(t *testing.T) {
	var a, c SparePorts
	outerA, outerC := []ma.Multiaddr{ma.StringCast("/ip4/192.0.2.1/tcp/4001")}, []ma.Multiaddr{ma.StringCast("/ip4/192.0.2.2/tcp/4001")}
	if first := a.offer("c", outerA); len(first) != 1 {
		t.Fatalf("the first try names %v, want the listening port alone", first)
	}
	c.offer("a", outerC)
	for range 3 {
		ofA, ofC := a.offer("c", outerA), c.offer("a", outerC)
		if len(ofA) != 2 || len(ofC) != 2 {
			t.Fatalf("a later try names %v and %v, want a spare port each", ofA, ofC)
		}
		c.accept("a", ofA)
		a.accept("c", ofC)
		spareA, spareC := addrPortOf(ofA[1]), addrPortOf(ofC[1])
		if a.portFor(spareC) != int(spareA.Port()) || c.portFor(spareA) != int(spareC.Port()) {
			t.Errorf("%v and %v are dialed from the ports %d and %d", spareC, spareA, a.portFor(spareC), c.portFor(spareA))
		}
		if port := a.portFor(addrPortOf(outerC[0])); port != 0 {
			t.Errorf("the listening port is dialed from the spare port %d", port)
		}
	}
}

// TestNoSparePortIsInferred covers earlier releases, which offer no spare port but may have several
// external addresses.
func TestNoSparePortIsInferred(t *testing.T) {
	var s SparePorts
	remote := []ma.Multiaddr{ma.StringCast("/ip4/192.0.2.2/tcp/4001"), ma.StringCast("/ip6/2001:db8::2/tcp/4001")}
	for i := range 3 {
		s.offer("c", []ma.Multiaddr{ma.StringCast("/ip4/192.0.2.1/tcp/4001")})
		s.accept("c", remote[:i])
		for _, a := range remote {
			if port := s.portFor(addrPortOf(a)); port != 0 {
				t.Errorf("%s is dialed from the spare port %d", a, port)
			}
		}
	}
}
