//go:build e2e

package scheduler

import (
	"testing"
)

var mutations = []mutation{
	countTwice, arrivalOrder, claimsAreKept, claimsForever, finalAtOnce, noDigests, ignoreLoss, neverResend, leaveWithAll, hideFull, neverRecall,
}

// TestCheckersCatchMutations breaks each rule in turn. Some seed must fail.
func TestCheckersCatchMutations(t *testing.T) {
	t.Parallel()
	for _, m := range mutations {
		t.Run(string(m), func(t *testing.T) {
			for seed := range seedsFor(m, 400) {
				c := newScenario(seed)
				c.mutation = m
				if err := attempt(c); err != nil {
					t.Logf("seed %d (%s): %.200s", seed, c.class, err)
					return
				}
			}
			t.Fatal("no invariant was violated")
		})
	}
}
