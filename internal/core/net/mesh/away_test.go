package mesh

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// TestMeetAfterBothChangeAddress checks that two nodes that both moved list each other as away,
// with name and time, and reconnect when one is given the other's address.
func TestMeetAfterBothChangeAddress(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		awaitSaved(t, a, b)
		began := time.Now()
		b.Kill() // no farewell and no final save
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		nodes := []*testNode{start(t, moved(t, a)), start(t, moved(t, b))}
		for i, r := range nodes {
			away := r.Away()
			if len(away) != 1 || len(r.Alive()) != 1 || len(r.Members()) != 1 {
				t.Fatalf("%d is away, %d alive, %d listed", len(away), len(r.Alive()), len(r.Members()))
			}
			other := away[0]
			if other.ID != nodes[1-i].ID() || other.State != view.StateAway || other.Name != "test" || len(other.Addrs) == 0 {
				t.Errorf("away is %+v", other)
			}
			if age := began.Sub(other.LastSeen); age > meshtest.Timeout+dial.LastSeenSaveInterval || other.LastSeen.After(time.Now()) {
				t.Errorf("it was last seen %s before it went", age)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), meshtest.Timeout)
		defer cancel()
		if err := nodes[0].Connect(ctx, nodes[1].Addrs()[0]); err != nil {
			t.Fatal(err)
		}
		awaitAlive(t, 2, nodes...)
		if got := nodes[0].Away(); len(got) != 0 {
			t.Errorf("away are %+v", got)
		}
		unreached := new(dial.UnreachedError)
		if err := nodes[0].Connect(ctx, "/ip4/127.0.0.1/tcp/1/p2p/"+start(t, testConfig(t)).ID().String()); !errors.As(err, &unreached) ||
			unreached.Failure.Cause != dial.CauseRefused {
			t.Errorf("address without a listener: %v", err)
		}
		if err := nodes[0].Connect(ctx, nodes[0].Addrs()[0]); !errors.Is(err, ErrSelf) {
			t.Errorf("its own address: %v", err)
		}
	})
}

// TestDeadMemberBecomesAway checks that a member stays listed after the view has forgotten it.
func TestDeadMemberBecomesAway(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		awaitSaved(t, a, b)
		b.Kill()
		meshtest.Await(t, "the member to be declared dead", func() bool {
			state, _ := a.view.State(b.ID())
			return state == view.StateDead
		})
		if got := a.Away(); len(got) != 0 {
			t.Errorf("a dead member is also listed as away: %+v", got)
		}
		a.view.Refresh(time.Now().Add(view.DeadRetention + time.Minute))
		if got := a.Away(); len(got) != 1 || got[0].ID != b.ID() || got[0].Name != "test" || len(a.Members()) != 1 || len(a.Alive()) != 1 {
			t.Errorf("away are %+v", got)
		}

	})
}
