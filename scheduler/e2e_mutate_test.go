//go:build e2e

package scheduler

import (
	"strings"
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

// TestCheckersCatchMergeMutations breaks each rule of a merge in turn. Some seed must fail, and name the invariant
// that the rule protects.
func TestCheckersCatchMergeMutations(t *testing.T) {
	t.Parallel()
	for m, invariant := range map[mutation]string{
		endsWithoutVerdicts: "I17", holdersKeepQuiet: "I17", secondRunsHide: "I17", neverReopen: "I18", workersKeepQuiet: "I18",
		failuresStay: "I18", portablesRankAlike: "I23", copiesRankAlike: "I23", rivalsGoOn: "I19", latestRunWins: "I18",
		sleepKeepsRank: "I18", allStationary: "I21", noGraceAtStart: "I22",
	} {
		t.Run(string(m), func(t *testing.T) {
			for seed := range seedsFor(m, 1000) {
				c := labScenario(seed)
				c.mutation = m
				if err := newSim(c).runLab(); err != nil && strings.HasPrefix(err.Error(), invariant) {
					t.Logf("seed %d (%s): %.200s", seed, c.class, err)
					return
				}
			}
			t.Fatal(invariant, "was not violated")
		})
	}
}
