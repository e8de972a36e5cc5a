//go:build e2e

package mesh

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// mentions returns in how many of its four lists a node has a member.
func mentions(n *testNode, p peer.ID) (count int) {
	roll, _ := n.Roll()
	for _, has := range []bool{
		slices.Contains(roll, p),
		slices.ContainsFunc(slices.Concat(n.Members(), n.Away()), func(m view.Member) bool { return m.ID == p }),
		slices.ContainsFunc(n.Admitted(), func(a api.Admission) bool { return a.ID == p }),
		slices.ContainsFunc(n.Health().Contacts, func(c Contact) bool { return c.ID == p }),
	} {
		if has {
			count++
		}
	}
	return count
}

func TestEphemeralMemberDepartsAndReturns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		rented, lasting := rent(t, a), start(t, joining(t, a))
		awaitAlive(t, 4, a, b, rented, lasting)
		time.Sleep(DepartAfter) // only silence counts
		rented.Kill()
		lasting.Kill()

		time.Sleep(DepartAfter - time.Minute)
		if got := mentions(b, rented.ID()); got != 4 {
			t.Errorf("before the hour has passed, it is in %d lists", got)
		}
		time.Sleep(10 * time.Minute)
		dialed := b.dialer.LastFailure(rented.ID())
		time.Sleep(DepartAfter)
		if last := b.dialer.LastFailure(rented.ID()); last != nil && (dialed == nil || last.At.After(dialed.At)) {
			t.Error("it is still dialed")
		}

		later := start(t, joining(t, b))
		for _, n := range []*testNode{a, b, later} {
			if got := mentions(n, rented.ID()); got != 0 || n.Removals() != 0 {
				t.Errorf("it is in %d lists, and there are %d removals", got, n.Removals())
			}
		}
		if got := mentions(b, lasting.ID()); got != 4 {
			t.Errorf("an ordinary member is in %d lists", got)
		}
		if !slices.ContainsFunc(a.AdmittedSince(time.Now().Add(-3*DepartAfter)), func(m api.Admission) bool { return m.Ephemeral }) {
			t.Error("it is not among the recent members")
		}

		back := start(t, configIn(t, rented.cfg.Dir))
		awaitAlive(t, 4, a, b, later, back)
		if got := mentions(later, back.ID()); got != 4 {
			t.Errorf("after its return, it is in %d lists", got)
		}
	})
}
