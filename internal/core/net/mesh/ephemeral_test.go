package mesh

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// rent starts an ephemeral member.
func rent(t *testing.T, inviter *testNode) *testNode {
	t.Helper()
	token, err := inviter.Invite(protocol.Terms{Ephemeral: true}, 1, []string{protocol.RoleWork}, 0)
	if err != nil {
		t.Fatal(err)
	}
	cfg := testConfig(t)
	cfg.Join = token
	return start(t, cfg)
}

// The rented machine cannot find a node that comes back at another address.
func TestReturningNodeLooksForEphemeralMembers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		rented := rent(t, a)
		awaitAlive(t, 2, a, rented)
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * DepartAfter)
		awaitAlive(t, 2, start(t, configIn(t, a.cfg.Dir)), rented)
	})
}
