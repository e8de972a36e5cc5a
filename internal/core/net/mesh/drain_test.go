package mesh

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// TestDrainingIsSeen checks that other members see a node start and stop draining.
func TestDrainingIsSeen(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		awaitAlive(t, 2, a, b)
		for _, on := range []bool{true, false} {
			changed := a.Changed()
			b.SetDraining(on)()
			for a.Draining(b.ID()) != on {
				select {
				case <-changed:
					changed = a.Changed()
				case <-time.After(meshtest.Timeout):
					t.Fatalf("the member did not learn that draining is %v", on)
				}
			}
			if b.Draining(b.ID()) != on || a.Draining(a.ID()) {
				t.Error("the wrong node is draining")
			}
			for _, m := range append(a.Members(), b.Members()...) {
				if want := on && m.ID == b.ID(); m.Draining != want {
					t.Errorf("among the members %s drains: %v, want %v", m.ID, m.Draining, want)
				}
			}
		}
	})
}
