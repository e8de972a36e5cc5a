package scheduler

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

const forgetDependencies mutation = "successful dependencies are remembered only in memory"

// dependentScenario returns a job that waits for others, while its coordinators restart or die.
func dependentScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 13))
	c := scenario{
		seed: seed, class: "dependencies", size: 1 + rng.IntN(5), taskTime: 100 * time.Millisecond, m: simManifest(1+rng.IntN(4), 0, false),
		inline: true, bytes: 1, limit: time.Minute, loss: 0.05, repeat: 0.05, delay: 10 * time.Millisecond,
		faults: []func(*sim){finishDependencies},
	}
	for i := range 2 + rng.IntN(2) {
		c.m.After = append(c.m.After, protocol.NewCID(protocol.CodecDagCBOR, fmt.Append(nil, "dependency ", i)))
	}
	return c
}

// finishDependencies lets the job's dependencies succeed one after another. Each is deleted before
// the next ends, and then the nodes lose their memory: all restart, or the first loses its disk too.
func finishDependencies(s *sim) {
	const turn, kept = 15 * time.Second, 6 * time.Second
	for i := range s.m.After[1:] {
		s.after(time.Duration(i)*turn+kept+time.Second, func() {
			if s.size > 2 && s.rng.IntN(2) == 0 {
				s.crash(s.nodes[Stewards(s.job, 1, s.live())[0]], true, time.Second)
				return
			}
			s.each(up, func(n *simNode) { s.crash(n, false, time.Millisecond+s.upTo(time.Second)) })
		})
	}
	last := time.Duration(len(s.m.After)-1) * turn
	s.healed(last)
	var poll func()
	poll = func() {
		age := s.now.Sub(s.start)
		if age < last && s.seen.starts > 0 {
			s.seen.object("a task starts before the last dependency has ended")
		}
		s.each(up, func(n *simNode) {
			if n.plan == nil || !n.coordinator.Acting() {
				return
			}
			for i, job := range s.m.After {
				var st *protocol.JobState
				if since := age - time.Duration(i)*turn; since < 0 {
					st = &protocol.JobState{State: protocol.StateRunning}
				} else if since < kept {
					st = &protocol.JobState{State: protocol.StateFinal}
				}
				n.plan.After.Observe(job, st)
			}
		})
		s.after(time.Second, poll)
	}
	poll()
}

func TestSimulationWaitsForDependencies(t *testing.T) {
	t.Parallel()
	eachSeed(t, max(1, replay.Seeds()/10), dependentScenario, attempt)
}

func TestCheckersCatchForgottenDependencies(t *testing.T) {
	t.Parallel()
	c := dependentScenario(1)
	c.mutation = forgetDependencies
	if err := attempt(c); err == nil || !strings.HasPrefix(err.Error(), "L1") {
		t.Errorf("the checkers returned %v", err)
	}
}
