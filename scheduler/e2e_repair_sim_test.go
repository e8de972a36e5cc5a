//go:build e2e

package scheduler

import (
	"testing"
)

// TestCheckersCatchRepairMutations breaks each rule in turn. Some seed must fail.
func TestCheckersCatchRepairMutations(t *testing.T) {
	t.Parallel()
	for _, m := range repairMutations {
		t.Run(string(m), func(t *testing.T) {
			for seed := range seedsFor(m, 400) {
				c := repairScenario(seed)
				c.mutation = m
				if err := simulateRepair(c); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Fatal("no invariant was violated")
		})
	}
}
