//go:build e2e

package scheduler

import (
	"slices"
	"testing"
	"time"
)

// pauses pauses nodes for a while, sometimes all of them at once.
func pauses(s *sim) {
	together, all := s.upTo(s.span()), s.rng.IntN(3) == 0
	for _, id := range s.ids[:s.size] {
		n, from, length := s.nodes[id], s.upTo(2*s.span()), s.upTo(s.span()+20*time.Second)
		if all {
			from = together
		}
		s.healed(from + length)
		s.after(from, func() {
			n.later(0, func() {
				s.note("pause", n.id)
				n.paused = true
				n.look()
				n.perform(n.worker.Pause())
				n.later(length, func() {
					n.paused = false
					n.perform(n.worker.Resume(n.now()))
				})
			})
		})
	}
}

// TestSimulationPauses adds pauses to the other scenarios, whose checks include the exact result and
// that no at-most-once task starts twice.
func TestSimulationPauses(t *testing.T) {
	t.Parallel()
	for seed := range uint64(len(classes)) {
		c := newScenario(seed)
		if c.class == "quiet" {
			continue // it checks that no task is ever offered twice
		}
		c.faults = append(slices.Clone(c.faults), pauses)
		if err := newSim(c).run(); err != nil {
			t.Errorf("seed %d (%s): %v", seed, c.class, err)
		}
	}
}
