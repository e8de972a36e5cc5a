//go:build e2e

package scheduler

import (
	"testing"
)

// TestSimulationFullDisks checks that the scenario has its intended effect: disks do fill up and
// refuse receipts while the job runs.
func TestSimulationFullDisks(t *testing.T) {
	t.Parallel()
	late := 0
	for at, class := range classes {
		if class.name != "full disks" {
			continue
		}
		for seed := at; seed < 60*len(classes); seed += len(classes) {
			s := newSim(newScenario(uint64(seed)))
			if err := s.run(); err != nil {
				t.Errorf("seed %d: %v", seed, err)
			}
			for _, n := range s.nodes {
				late += len(n.disk.late)
			}
		}
	}
	if late == 0 {
		t.Error("no disk has refused anything")
	}
}
