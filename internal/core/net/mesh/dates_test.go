package mesh

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

func clockOffBy(off time.Duration) func() time.Time {
	return func() time.Time { return time.Now().Add(off) }
}

// restartWithClock restarts a node with a clock that is off by the given amount.
func restartWithClock(t *testing.T, r *testNode, off time.Duration) *testNode {
	t.Helper()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	cfg := r.cfg
	cfg.Join, cfg.Boot, cfg.Clock = "", 0, clockOffBy(off)
	return start(t, cfg)
}

// TestClockHoursOff restarts a member of a new mesh, whose certificates then begin in the future of a
// slow clock. It must connect, and the removals that it signs must count.
func TestClockHoursOff(t *testing.T) {
	for _, off := range []time.Duration{13 * time.Hour, -13 * time.Hour} {
		t.Run(fmt.Sprint(off), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := grow(t, 3)
				nodes[1] = restartWithClock(t, nodes[1], off)
				awaitAlive(t, 3, nodes...)
				fast := nodes[0]
				if off > 0 {
					fast = nodes[1]
				}
				mustRemove(t, fast, nodes[2].ID(), false, false)
				assertDisconnected(t, nodes[2].ID(), nodes[:2]...)
				if slow := nodes[0]; len(slow.RolesAt(nodes[2].ID(), time.Now().Add(14*time.Hour))) == 0 {
					t.Error("what the removed node signed under a fast clock is void")
				}
			})
		})
	}
}

// TestClockDaysOffIsNamed checks the cause that a node reports when a member's certificate begins too
// far in its future.
func TestClockDaysOffIsNamed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		token, err := a.Invite(protocol.Terms{}, 1, nil, protocol.MaxInviteValidity)
		if err != nil {
			t.Fatal(err)
		}
		cfg := testConfig(t)
		cfg.Join, cfg.Clock = token, clockOffBy(2*protocol.MaxClockError)
		a = restartWithClock(t, a, 2*protocol.MaxClockError)
		b := start(t, cfg)
		awaitAlive(t, 2, a, b)
		a = restartWithClock(t, a, 0)
		meshtest.Await(t, "the dial to fail for the certificate's date", func() bool {
			err := a.Connect(t.Context(), b.Addrs()[0])
			f := a.dialer.LastFailure(b.ID())
			return err != nil && f != nil && f.Cause == dial.CauseOutOfDate
		})
	})
}

// TestMeshOutlastsItsFirstTerm lets six years pass, without the founder.
func TestMeshOutlastsItsFirstTerm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 4)
		removed := nodes[3].ID()
		mustRemove(t, nodes[1], removed, false, false)
		assertDisconnected(t, removed, nodes[:3]...)
		if err := nodes[0].Close(); err != nil {
			t.Fatal(err)
		}
		const years = protocol.MemberValidity + 365*24*time.Hour
		a, b := restartWithClock(t, nodes[1], years), restartWithClock(t, nodes[2], years)
		awaitAlive(t, 2, a, b)

		now := a.cfg.Clock()
		token, err := protocol.NewToken(a.id.Chain, a.Key(), a.Addrs(), []string{protocol.RoleWork}, now, now.Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		cfg := testConfig(t)
		cfg.Join, cfg.Clock = token.String(), a.cfg.Clock
		c := start(t, cfg)
		awaitAlive(t, 3, a, b, c)
		if roles := b.Roles(c.ID()); !slices.Equal(roles, []string{protocol.RoleWork}) || b.IsMember(removed) {
			t.Errorf("the new node has the roles %q; the removed one is a member: %v", roles, b.IsMember(removed))
		}
	})
}

// TestExpiredNodeRunsAlone gives the founder a certificate for one day, and lets two pass.
func TestExpiredNodeRunsAlone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const day = 24 * time.Hour
		a, b := pair(t)
		meshKey, err := a.dir.LoadKey(datadir.MeshKeyFile)
		if err != nil {
			t.Fatal(err)
		}
		body := protocol.Encode(protocol.Cert{
			Mesh: a.id.Mesh, Issuer: a.id.Mesh, Subject: a.ID(), Roles: protocol.AllRoles(),
			NotBefore: time.Now().Unix(), NotAfter: time.Now().Add(day).Unix(),
		})
		sig, err := meshKey.Sign(append([]byte("meshnode certificate 1\n"), body...))
		chain := protocol.Chain{Links: []protocol.Signed{{Body: body, Sig: sig}}}
		if err := errors.Join(err, a.Close(), a.dir.Write(datadir.CertFile, chain.Encode(), false)); err != nil {
			t.Fatal(err)
		}

		b = restartWithClock(t, b, 2*day)
		a = restartWithClock(t, a, 2*day)
		if roles := a.Roles(a.ID()); !slices.Equal(roles, protocol.AllRoles()) {
			t.Errorf("for its local data it has the roles %q", roles)
		}
		meshtest.Await(t, "the other member to refuse it", func() bool {
			f := a.dialer.LastFailure(b.ID())
			return f != nil && errors.Is(f.Err, protocol.ErrExpired)
		})
		if a.Connected(b.ID()) {
			t.Error("it is connected")
		}
	})
}
