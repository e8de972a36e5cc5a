//go:build e2e

package repair

import (
	"slices"
	"testing"
)

// TestCheckersCatchRepairMutations breaks each rule in turn. Some seed must fail.
func TestCheckersCatchRepairMutations(t *testing.T) {
	t.Parallel()
	for _, m := range slices.Concat(repairMutations, labMutations) {
		simulate := simulateRepair
		if slices.Contains(labMutations, m) {
			simulate = simulateLab
		}
		t.Run(string(m), func(t *testing.T) {
			for seed := uint64(1); seed <= 400; seed++ {
				if err := simulate(seed, m); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Fatal("no invariant was violated")
		})
	}
}
