//go:build e2e

package repair

import (
	"testing"
)

// TestCheckersCatchRepairMutations breaks each rule in turn. Some seed must fail.
func TestCheckersCatchRepairMutations(t *testing.T) {
	t.Parallel()
	for _, m := range repairMutations {
		t.Run(string(m), func(t *testing.T) {
			for seed := uint64(1); seed <= 400; seed++ {
				if err := simulateRepair(seed, m); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Fatal("no invariant was violated")
		})
	}
}
