//go:build e2e

package scheduler

import (
	"testing"
)

// TestSimulationDrains checks that the scenario has its intended effect: nodes do leave while the
// job runs.
func TestSimulationDrains(t *testing.T) {
	t.Parallel()
	left, lost := 0, 0
	for at, class := range classes {
		if class.name != "drains" && class.name != "drains and crashes" {
			continue
		}
		for seed := at; seed < 20*len(classes); seed += len(classes) {
			s := newSim(newScenario(uint64(seed)))
			if err := s.run(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			left, lost = left+s.seen.left, lost+s.seen.lost
		}
	}
	if left < 20 {
		t.Errorf("%d nodes left in 40 simulations", left)
	}
	t.Logf("%d nodes left, %d results were lost to crashes", left, lost)
}
