package mesh

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// mustRemove makes r remove p, and returns the result.
func mustRemove(t *testing.T, r *testNode, p peer.ID, compromised, withInvited bool) api.Removed {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), meshtest.Timeout)
	defer cancel()
	got, err := r.Remove(ctx, p, compromised, withInvited)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// assertDisconnected checks that the nodes have no connection to p and cannot get one.
func assertDisconnected(t *testing.T, p peer.ID, nodes ...*testNode) {
	t.Helper()
	for _, r := range nodes {
		meshtest.Await(t, "the removed node to be disconnected", func() bool { return !r.Connected(p) && !r.IsMember(p) && !slices.Contains(r.Alive(), p) })
		ctx, cancel := context.WithTimeout(t.Context(), meshtest.Timeout)
		if _, err := r.Host().NewStream(ctx, p, protocol.CallProtocol); err == nil {
			t.Errorf("%s has a stream to %s", r.ID(), p)
		}
		cancel()
	}
}

// restartUnaware restarts a removed node without its record of the removal.
func restartUnaware(t *testing.T, r *testNode) *testNode {
	t.Helper()
	cfg := r.cfg
	cfg.Join, cfg.Boot = "", 0
	if _, err := New(cfg); !errors.Is(err, protocol.ErrRemoved) {
		t.Errorf("a removed node starts again: %v", err)
	}
	if err := os.Remove(r.dir.Path(datadir.RemovedFile)); err != nil {
		t.Fatal(err)
	}
	return launch(t, cfg)
}

func TestRemovedMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 4)
		founder, admin, victim, newcomer := nodes[0], nodes[1], nodes[2], start(t, joining(t, nodes[2]))
		awaitAlive(t, 5, append(nodes, newcomer)...)
		unused := joining(t, victim)
		got := mustRemove(t, admin, victim.ID(), false, false)
		if got.Told != got.Live || got.Live < 2 || !slices.Equal(got.LetIn, []peer.ID{newcomer.ID()}) {
			t.Errorf("removed with %+v", got)
		}
		var out *auth.RemovedError
		if err := awaitExit(t, victim); !errors.As(err, &out) || out.By != admin.ID() || out.Subject != victim.ID() {
			t.Errorf("the removed node ended with %v", err)
		}
		rest := []*testNode{founder, admin, nodes[3], newcomer}
		assertDisconnected(t, victim.ID(), rest...)
		if err := awaitExit(t, launch(t, unused)); !errors.Is(err, protocol.ErrRemoved) {
			t.Errorf("a token of the removed node: %v", err)
		}
		if err := admin.Close(); err != nil { // the author of the removal goes offline
			t.Fatal(err)
		}
		if err := awaitExit(t, restartUnaware(t, victim)); !errors.Is(err, protocol.ErrRemoved) {
			t.Errorf("the removed node came back: %v", err)
		}
		rest = []*testNode{founder, nodes[3], newcomer}
		awaitAlive(t, 3, rest...)
		assertDisconnected(t, victim.ID(), rest...)
		if _, err := newcomer.Remove(t.Context(), victim.ID(), false, false); !errors.Is(err, protocol.ErrRemoved) {
			t.Errorf("removed twice: %v", err)
		}
	})
}

// TestRemovedWhileAsleep removes a node while it and another member are offline.
func TestRemovedWhileAsleep(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 4)
		victim, sleeper := nodes[2], nodes[3]
		for _, r := range []*testNode{victim, sleeper} {
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
		}
		awaitAlive(t, 2, nodes[0], nodes[1])
		mustRemove(t, nodes[0], victim.ID(), true, false)
		if err := nodes[0].Close(); err != nil {
			t.Fatal(err)
		}
		cfg := sleeper.cfg
		cfg.Join, cfg.Boot = "", 0
		sleeper = start(t, cfg)
		awaitAlive(t, 2, nodes[1], sleeper)
		assertDisconnected(t, victim.ID(), nodes[1], sleeper)
		if roles := sleeper.SignedRoles(victim.ID()); roles != nil {
			t.Errorf("what a compromised node signed as %v counts", roles)
		}
		cfg = victim.cfg
		cfg.Join, cfg.Boot = "", 0
		if err := awaitExit(t, launch(t, cfg)); !errors.Is(err, protocol.ErrRemoved) {
			t.Errorf("the removed node came back: %v", err)
		}
	})
}

// TestInviteeOutlivesItsInviters removes a node's inviter, and then the inviter's own.
func TestInviteeOutlivesItsInviters(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 2)
		founder, admin := nodes[0], nodes[1]
		inviter := start(t, joining(t, founder))
		invitee := start(t, joining(t, inviter))
		awaitAlive(t, 4, founder, admin, inviter, invitee)
		mustRemove(t, admin, inviter.ID(), false, false)
		if got := mustRemove(t, admin, founder.ID(), false, false); !slices.Equal(got.LetIn, []peer.ID{admin.ID()}) {
			t.Errorf("of the founder's invitees, %v remain", got.LetIn)
		}
		assertDisconnected(t, inviter.ID(), admin, invitee)
		awaitAlive(t, 2, admin, invitee)
	})
}

// TestFounderRemoved checks that the founder's mesh key no longer admits anyone, and that the
// founder's invitees stay.
func TestFounderRemoved(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 3)
		founder, admin := nodes[0], nodes[1]
		if _, err := admin.Remove(t.Context(), founder.ID(), false, true); err == nil {
			t.Error("a node removed its own inviter together with all invitees")
		}
		mustRemove(t, admin, founder.ID(), true, false)
		if err := awaitExit(t, founder); !errors.Is(err, protocol.ErrRemoved) {
			t.Errorf("the founder ended with %v", err)
		}
		awaitAlive(t, 2, nodes[1:]...)
		awaitAlive(t, 3, append(nodes[1:], start(t, joining(t, nodes[2])))...)

		impostor := testConfig(t)
		key, _, err := datadir.Dir(impostor.Dir).Key(datadir.IdentityFile)
		if err != nil {
			t.Fatal(err)
		}
		id, err := peer.IDFromPrivateKey(key)
		if err != nil {
			t.Fatal(err)
		}
		meshKey, err := founder.dir.LoadKey(datadir.MeshKeyFile)
		if err != nil {
			t.Fatal(err)
		}
		chain, err := protocol.Found(meshKey, id, time.Now().Add(-time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		if err := datadir.Dir(impostor.Dir).Write(datadir.CertFile, chain.Encode(), false); err != nil {
			t.Fatal(err)
		}
		impostor.Bootstrap = admin.Addrs()
		if err := awaitExit(t, launch(t, impostor)); !errors.Is(err, protocol.ErrRemoved) {
			t.Errorf("a node with a certificate of the stolen key: %v", err)
		}
	})
}

func TestWhoMayRemove(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		token, err := a.Invite(protocol.Terms{}, 1, []string{protocol.RoleWork}, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		cfg := testConfig(t)
		cfg.Join = token
		b := start(t, cfg)
		awaitAlive(t, 2, a, b)
		if _, err := b.Remove(t.Context(), a.ID(), false, false); !errors.Is(err, protocol.ErrNotAdmin) {
			t.Errorf("a worker removed its founder: %v", err)
		}
		if _, err := a.Remove(t.Context(), a.ID(), false, false); !errors.Is(err, ErrRemoveSelf) {
			t.Errorf("a node removed itself: %v", err)
		}
		if _, err := a.Remove(t.Context(), a.id.Mesh, false, false); !errors.Is(err, ErrUnknownMember) {
			t.Errorf("a stranger was removed: %v", err)
		}
		signed, err := b.id.Chain.Remove(b.Key(), protocol.Removal{Subject: a.ID(), At: time.Now().Unix()})
		if err == nil || len(signed.Body) > 0 {
			t.Errorf("a worker signed a removal: %v", err)
		}
	})
}

// TestTokenForSeveral checks that a token admits its number of nodes, is listed until then, and can
// be revoked.
func TestTokenForSeveral(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		var nodes []*testNode
		join := func(token string) *testNode {
			cfg := testConfig(t)
			cfg.Join = token
			return launch(t, cfg)
		}
		listed := func(want ...int) {
			t.Helper()
			all, used, err := a.Invitations()
			if err != nil || len(all) != len(want) {
				t.Fatalf("%d tokens, not %d: %v", len(all), len(want), err)
			}
			for i, n := range want {
				if len(used[all[i].Key]) != n {
					t.Errorf("%d have joined with token %d, not %d", len(used[all[i].Key]), i, n)
				}
			}
		}
		token, err := a.Invite(protocol.Terms{}, 2, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		listed(0)
		nodes = append(nodes, join(token))
		awaitAlive(t, 2, append(nodes, a)...)
		listed(1)
		nodes = append(nodes, join(token))
		awaitAlive(t, 3, append(nodes, a)...)
		listed()
		if err := awaitExit(t, join(token)); !errors.Is(err, auth.ErrSpent) {
			t.Errorf("a third node: %v", err)
		}
		if token, err = a.Invite(protocol.Terms{}, 2, nil, 0); err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, join(token))
		awaitAlive(t, 4, append(nodes, a)...)
		all, _, err := a.Invitations()
		if err != nil || len(all) != 1 {
			t.Fatalf("%d tokens: %v", len(all), err)
		}
		if _, err := a.RevokeToken(t.Context(), all[0].Key); err != nil {
			t.Fatal(err)
		}
		listed()
		if err := awaitExit(t, join(token)); !errors.Is(err, protocol.ErrRemoved) {
			t.Errorf("a revoked token: %v", err)
		}
		awaitAlive(t, 4, append(nodes, a)...)
		for _, n := range []int{0, protocol.MaxInvited + 1} {
			if _, err := a.Invite(protocol.Terms{}, n, nil, 0); err == nil {
				t.Errorf("a token for %d nodes", n)
			}
		}
	})
}
