//go:build e2e

package scheduler

import (
	"slices"
	"strings"
	"testing"
	"time"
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
				if violates(t, labScenario(seed), m, invariant) {
					return
				}
			}
			t.Fatal(invariant, "was not violated")
		})
	}
}

// TestCheckersCatchMergeMutationsWithRanks shows that the checkers see the attempts of a job with ranks.
func TestCheckersCatchMergeMutationsWithRanks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		mutation  mutation
		invariant string
		firstSeed uint64
	}{
		{endsWithoutVerdicts, "I17", 113},
		{neverReopen, "I18", 18},
		{firstRanksKeepQuiet, "I18", 463337},
		{latestRunWins, "I18", 41},
		{rivalsGoOn, "I19", 204},
		{allStationary, "I21", 38},
	} {
		t.Run(string(c.mutation), func(t *testing.T) {
			for seed := c.firstSeed; seed < c.firstSeed+1000; seed++ {
				if violates(t, labScenarioWithRanks(seed), c.mutation, c.invariant) {
					return
				}
			}
			t.Fatal(c.invariant, "was not violated")
		})
	}
}

// TestCheckersCatchOutcomeMutations breaks each rule that protects a success in turn.
func TestCheckersCatchOutcomeMutations(t *testing.T) {
	t.Parallel()
	for m, invariant := range map[mutation]string{
		acknowledgesUnflushed: "I24", noFingerprints: "I24", forgetHeirs: "I25", neverPropose: "I25", minorityGoesOn: "I25",
	} {
		t.Run(string(m), func(t *testing.T) {
			for seed := range seedsFor(m, 400) {
				c := outcomeScenario(seed)
				c.mutation = m
				if err := newSim(c).runOutcomes(); err != nil && strings.HasPrefix(err.Error(), invariant) {
					t.Logf("seed %d (%s): %.200s", seed, c.class, err)
					return
				}
			}
			t.Fatal(invariant, "was not violated")
		})
	}
}

// violates reports whether a mutation breaks an invariant in a lab's scenario.
func violates(t *testing.T, c scenario, m mutation, invariant string) bool {
	c.mutation = m
	err := newSim(c).runLab()
	if err == nil || !strings.HasPrefix(err.Error(), invariant) {
		return false
	}
	t.Logf("seed %d (%s): %.200s", c.seed, c.class, err)
	return true
}

func TestCheckersCatchMutationsOfRanks(t *testing.T) {
	if starve(t, neverHold, batchJob{length: 20 * time.Second}, batchJob{ranks: 4, slots: 2}) == nil {
		t.Errorf("nothing starves although %s", neverHold)
	}
	if deadlock(t, neverWound) == nil {
		t.Errorf("nothing deadlocks although %s", neverWound)
	}
	for _, m := range []mutation{seatsForever, startAtOnce} {
		caught := slices.ContainsFunc(slices.Collect(seedsFor(m, 30)), func(seed uint64) bool {
			err := runRanksWithFaults(t, scenario{seed: seed, mutation: m})
			if err != nil {
				t.Logf("%s: seed %d: %.200s", m, seed, err)
			}
			return err != nil
		})
		if !caught {
			t.Errorf("no invariant is violated although %s", m)
		}
	}
}
