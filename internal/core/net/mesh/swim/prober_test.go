package swim

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"

	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// connections is a network with the given peers.
type connections struct {
	network.Network
	peers []peer.ID
}

func (c connections) Peers() []peer.ID { return c.peers }

func (c connections) Connectedness(peer.ID) network.Connectedness { return network.Connected }

// TestVerdictOfOthersStartsSweep covers a node that hears of one member that a partition has cut off, and
// misses the gossip about another.
func TestVerdictOfOthersStartsSweep(t *testing.T) {
	const declared, missed = peer.ID("declared"), peer.ID("missed")
	everyone := func(peer.ID) bool { return true }
	r := New(Config{Self: "self", View: view.New("self", everyone), Activity: &Activities{}}).prober
	r.net = connections{peers: []peer.ID{declared, missed}}
	r.send = func(peer.ID, []byte) {}
	r.activity.of(declared).touch(time.Now())

	deadline := r.lastChance(declared, time.Now())
	if r.watches[missed] != nil {
		t.Error("a verdict that may be outdated started a sweep")
	}
	r.lastChance(declared, deadline)
	if r.watches[missed] == nil {
		t.Error("the other member is not watched")
	}
}

// TestLastChanceEnds covers a member that hangs, even just after the handshake of its first connection.
func TestLastChanceEnds(t *testing.T) {
	const hung = peer.ID("hung")
	for _, wasHeard := range []bool{true, false} {
		now := time.Now()
		members := view.New("self", func(peer.ID) bool { return true })
		members.MarkUp(hung, view.Meta{Boot: 1}, now)
		r := New(Config{Self: "self", View: members, Activity: &Activities{}}).prober
		r.net = connections{peers: []peer.ID{hung}}
		r.send = func(peer.ID, []byte) {}
		if wasHeard {
			r.activity.of(hung).touch(now)
		}

		deadline := r.lastChance(hung, now)
		r.advance(deadline, 0)
		if extended := r.lastChance(hung, deadline); extended.After(deadline) {
			t.Errorf("heard before: %v; the member gets another %v", wasHeard, extended.Sub(deadline))
		}
	}
}

// newConn is a connection on which nothing has arrived since its handshake.
type newConn struct {
	sec.SecureConn
	remote peer.ID
}

func (c newConn) RemotePeer() peer.ID { return c.remote }

// TestNewMemberGetsALastChance covers an outdated verdict that arrives just after a member's first handshake.
func TestNewMemberGetsALastChance(t *testing.T) {
	const member = peer.ID("new")
	members := view.New("self", func(peer.ID) bool { return true })
	members.MarkUp(member, view.Meta{Boot: 1}, time.Now())
	r := New(Config{Self: "self", View: members, Activity: &Activities{}}).prober
	r.net = connections{peers: []peer.ID{member}}
	r.send = func(peer.ID, []byte) {}
	r.activity.Track(newConn{remote: member})

	now := time.Now()
	if !r.lastChance(member, now).After(now) {
		t.Error("the member gets no time to answer")
	}
}
