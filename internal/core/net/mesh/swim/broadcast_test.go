package swim

import (
	"log/slog"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// TestFarewellIsRepeated checks that a member that missed a farewell gets it after the next
// push/pull, and that the repeats stop after a minute.
func TestFarewellIsRepeated(t *testing.T) {
	t.Parallel()
	key, gone := meshtest.NewKey(t)
	now := time.Now()
	listener := func(name peer.ID) *broadcasts {
		v := view.New(name, func(peer.ID) bool { return true })
		v.MarkUp(gone, view.Meta{Boot: 7}, now)
		return newBroadcasts(name, auth.NewRoster(name, nil), v, slog.New(slog.DiscardHandler))
	}
	lose := func(n *broadcasts) (lost int) {
		for len(n.queue.GetBroadcasts(0, maxPacket)) > 0 {
			lost++
		}
		return lost
	}
	said, err := listener(gone).announceLeave(key, 7)
	if err != nil {
		t.Fatal(err)
	}
	heard, missed := listener("heard"), listener("missed")
	heard.receive(said)
	if lose(heard) == 0 {
		t.Fatal("the farewell was not passed on")
	}
	heard.repeat(now.Add(repeatFor / 2))
	for _, b := range heard.queue.GetBroadcasts(0, maxPacket) {
		missed.receive(b)
	}
	if state, _ := missed.view.State(gone); state != view.StateLeft {
		t.Errorf("the member that missed the farewell lists the departed node as %q", state)
	}
	lose(heard)
	if heard.repeat(now.Add(2 * repeatFor)); lose(heard) > 0 {
		t.Error("the farewell is repeated forever")
	}
}

// longestChain returns a mesh ID and a member with the longest allowed chain of invitations.
func longestChain(t *testing.T) (mesh peer.ID, last peer.ID, chain *protocol.Chain) {
	t.Helper()
	now := time.Now()
	founding, mesh := meshtest.NewKey(t)
	key, last := meshtest.NewKey(t)
	chain, err := protocol.Found(founding, last, now)
	for err == nil && len(chain.Links)+2 <= protocol.MaxChain {
		chain, key, last, err = inviteNext(t, chain, key, now)
	}
	if err != nil {
		t.Fatal(err)
	}
	return mesh, last, chain
}

// inviteNext makes the owner of a chain invite a new member.
func inviteNext(t *testing.T, c *protocol.Chain, admin crypto.PrivKey, now time.Time) (*protocol.Chain, crypto.PrivKey, peer.ID, error) {
	t.Helper()
	token, oneTime := meshtest.NewKey(t)
	key, id := meshtest.NewKey(t)
	c, err := c.Invite(admin, oneTime, protocol.AllRoles(), now, now.Add(time.Hour))
	if err == nil {
		c, err = c.Accept(token, id, now)
	}
	return c, key, id, err
}

// TestLongestChainFitsInBroadcast checks that an admission is broadcast however many invitations
// separate the member from the founder.
func TestLongestChainFitsInBroadcast(t *testing.T) {
	mesh, last, chain := longestChain(t)
	newNewsOf := func() *broadcasts {
		_, self := meshtest.NewKey(t)
		r := auth.NewRoster(mesh, nil)
		return newBroadcasts(self, r, view.New(self, r.IsMember), slog.New(slog.DiscardHandler))
	}
	from, to := newNewsOf(), newNewsOf()
	from.admitted(last, chain.Encode(), true)
	for _, b := range from.queue.GetBroadcasts(2, packetSize) {
		to.receive(b)
	}
	if !to.roster.IsMember(last) {
		t.Errorf("a chain of %d certificates and %d bytes was not broadcast", len(chain.Links), len(chain.Encode()))
	}
}

// FuzzPackets feeds arbitrary bytes to the packet parser and the broadcast decoder.
func FuzzPackets(f *testing.F) {
	self := meshtest.NewID(f)
	f.Add(protocol.Encode(broadcastItem{Admitted: &auth.RosterEntry{Peer: self}}))
	f.Add(protocol.Encode(broadcastItem{Farewell: &protocol.Signed{Body: protocol.Encode(farewell{Peer: self, Boot: 1})}}))
	f.Add(buildPacket("here", message{pingMessage, pingBody{}}, message{suspectMessage, stateBody{Node: "a"}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		scanStates(splitPacket(b), new(dedupSet), func(stateBody) {}, func(stateBody) {})
		r := auth.NewRoster(self, nil)
		newBroadcasts(self, r, view.New(self, r.IsMember), slog.New(slog.DiscardHandler)).receive(b)
		if len(r.Sample(1)) > 0 {
			t.Fatal("an unverified member entered the roster")
		}
	})
}
