package mesh

import (
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

const shortToken = time.Minute

// joiningSoon returns a configuration with a token that is valid for shortToken.
func joiningSoon(t *testing.T, inviter *testNode) Config {
	t.Helper()
	token, err := inviter.Invite(protocol.Terms{}, 1, nil, shortToken)
	if err != nil {
		t.Fatal(err)
	}
	cfg := testConfig(t)
	cfg.Join = token
	return cfg
}

func addrInfoOf(t *testing.T, r *testNode) peer.AddrInfo {
	t.Helper()
	info, err := ParseBootstrap(r.Addrs()[0])
	if err != nil {
		t.Fatal(err)
	}
	return info
}

// A slow clock lets a node redeem an expired token, and date its certificate within the token's term.
func TestExpiredTokenAdmitsNobody(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		late := joiningSoon(t, a)
		time.Sleep(2 * shortToken)
		late.Clock = clockOffBy(-2 * shortToken)

		stranger := launch(t, late)
		if err := awaitExit(t, stranger); !errors.Is(err, auth.ErrUnvouched) {
			t.Errorf("the join ends with %v", err)
		}

		// The stranger is an admin by its own chain, and its tokens have not expired.
		now := time.Now()
		token, err := protocol.NewToken(stranger.id.Chain, stranger.Key(), b.Addrs(), protocol.AllRoles(), now, now.Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		cfg := testConfig(t)
		cfg.Join = token.String()
		invited := launch(t, cfg)
		meshtest.Await(t, "the refusal of the stranger's invitee", func() bool {
			f := invited.dialer.LastFailure(b.ID())
			return f != nil && errors.Is(f.Err, auth.ErrUnvouched)
		})

		mdnsNotifee{a.Mesh}.HandlePeerFound(addrInfoOf(t, invited))
		for _, member := range []*testNode{a, b} {
			if member.IsMember(stranger.ID()) || member.IsMember(invited.ID()) || member.book.Has(invited.ID()) {
				t.Errorf("%s has admitted a node on an expired token", member.ID())
			}
		}
	})
}

// lateNode starts a node in the inviter's region on a token that has expired, and that names the given addresses.
// Only the inviter knows it, as if the news of a join in time had been lost.
func lateNode(t *testing.T, inviter *testNode, addrs []string) *testNode {
	t.Helper()
	now := time.Now()
	token, err := protocol.NewToken(inviter.id.Chain, inviter.Key(), addrs, protocol.AllRoles(), now, now.Add(shortToken))
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(2 * shortToken)

	cfg := testConfig(t)
	cfg.Join, cfg.Region, cfg.Clock = token.String(), inviter.Region(), clockOffBy(-2*shortToken)
	return launch(t, cfg, func(m *Mesh) {
		if _, err := inviter.roster.Admit(m.ID(), m.id.Chain.Encode(), time.Now()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestNeighborVouchesForUnknownMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		late := lateNode(t, a, b.Addrs())
		awaitAlive(t, 3, a, b, late)
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.rejected) > 0 {
			t.Errorf("the member was refused: %v", b.rejected[0].Err)
		}
	})
}

func TestRegionVouchesForItsMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		near := start(t, testConfig(t))
		cfg := joining(t, near)
		cfg.Region = "far"
		far := start(t, cfg)
		late := lateNode(t, far, far.Addrs())
		awaitAlive(t, 2, far, late)
		if err := late.Host().Connect(t.Context(), addrInfoOf(t, near)); err != nil {
			t.Errorf("a member of another region cannot connect: %v", err)
		}
	})
}

func TestUserVouchesForMemberThatJoinedUnseen(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, away := pair(t)
		if err := away.Close(); err != nil {
			t.Fatal(err)
		}
		unseen := start(t, joiningSoon(t, a))
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * shortToken)
		back := restartWithClock(t, away, 0)

		if err := unseen.Connect(t.Context(), back.Addrs()[0]); !errors.Is(err, auth.ErrUnvouched) {
			t.Errorf("the dial of an unknown member ends with %v", err)
		}
		if err := back.Connect(t.Context(), unseen.Addrs()[0]); err != nil {
			t.Fatal(err)
		}
		awaitAlive(t, 2, back, unseen)
	})
}

// A node that can dial no member is dialed by one, which need not be in its token.
func TestJoiningNodeAdmitsAnyMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		cfg := joining(t, a)
		b := start(t, joiningSoon(t, a))
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * shortToken)

		newcomer := launch(t, cfg)
		meshtest.Await(t, "the new node to listen", func() bool { return len(newcomer.Addrs()) > 0 })
		if err := b.Connect(t.Context(), newcomer.Addrs()[0]); err != nil {
			t.Fatal(err)
		}
		awaitAlive(t, 2, b, newcomer)
	})
}
