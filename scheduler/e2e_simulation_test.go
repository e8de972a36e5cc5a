//go:build e2e

package scheduler

import (
	"fmt"
	"os"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/internal/testkit/replay"
)

// TestSeedRepeatsRun checks that the machines and the simulator are deterministic: a seed produces
// the same messages at the same times.
func TestSeedRepeatsRun(t *testing.T) {
	t.Parallel()
	trace := func(seed uint64) string {
		c := newScenario(seed)
		c.tracing = true
		s := newSim(c)
		err := s.run()
		return fmt.Sprint(*s.trace, s.now, s.seq, s.seen.starts, err)
	}
	step := 3 // a seed selects a class of faults
	if os.Getenv(needs.Long) != "" {
		step = 1
	}
	for i := 0; i < len(classes); i += step {
		seed := uint64(i)
		if a, b := trace(seed), trace(seed); a != b {
			t.Fatalf("seed %d is not deterministic: %s and %s", seed, a, b)
		}
	}
}

func TestSimulationVerifies(t *testing.T) {
	t.Parallel()
	eachSeed(t, max(uint64(len(verifiedClasses)), replay.Seeds()/5), verifiedScenario, func(c scenario) error {
		_, err := runVerified(c)
		return err
	})
}
