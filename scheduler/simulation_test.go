package scheduler

import (
	"fmt"
	"runtime/debug"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/replay"
)

// attempt runs a scenario, and returns a panic as an error.
func attempt(c scenario) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v\n%s", r, debug.Stack())
		}
	}()
	return newSim(c).run()
}

// eachSeed is replay.Each for scenarios. It reports whether only one seed has run.
func eachSeed(t *testing.T, n uint64, scenarioOf func(seed uint64) scenario, run func(c scenario) error) (one bool) {
	t.Helper()
	replay.Each(t, n, func(seed uint64) error {
		c := scenarioOf(seed)
		c.verbose = replay.Single()
		if err := run(c); err != nil {
			return fmt.Errorf("%s: %w", c.class, err)
		}
		return nil
	})
	return replay.Single()
}

// TestSimulation runs a job in one scenario for each seed. Whatever the faults, the job must end
// correctly and no invariant may be violated. Each class of faults gets at least one seed.
func TestSimulation(t *testing.T) {
	eachSeed(t, max(uint64(len(classes)), replay.Seeds()), newScenario, attempt)
}

// TestSimulationSteals checks that the scenarios have their intended effect: tasks are stolen, and
// slow ones get backup runs.
func TestSimulationSteals(t *testing.T) {
	t.Parallel()
	thefts, backups := 0, 0
	for seed := range uint64(2 * len(classes)) {
		s := newSim(newScenario(seed))
		if err := s.run(); err != nil {
			t.Fatal(err)
		}
		if thefts, backups = thefts+s.seen.thefts, backups+s.seen.backups; thefts >= 10 && backups >= 3 {
			return
		}
	}
	t.Errorf("only %d thefts and %d backup runs in %d simulations", thefts, backups, 2*len(classes))
}
