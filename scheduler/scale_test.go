package scheduler

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

var scaleTasks = flag.Int("scale-tasks", 25_000, "the size of the largest job that TestScale runs")

// TestScale prints the figures of docs/design/internals.md. Each run must also pass the checkers, and
// keep the slots at least 85% busy.
func TestScale(t *testing.T) {
	needs.Time(t, "it simulates up to 2,000 nodes")
	for _, c := range []struct {
		nodes, tasks int
		mean         time.Duration
	}{
		{4, 320, time.Second}, {16, 1280, time.Second}, {64, 5120, time.Second}, {256, 20_480, time.Second},
		{4, 320, 100 * time.Millisecond}, {16, 1280, 100 * time.Millisecond}, {64, 5120, 100 * time.Millisecond}, {256, 20_480, 100 * time.Millisecond},
		{256, 100_000, time.Second}, {256, 100_000, 100 * time.Millisecond}, {2000, 40_000, 10 * time.Second},
	} {
		t.Run(fmt.Sprintf("%d-%d-%v", c.nodes, c.tasks, c.mean), func(t *testing.T) {
			if c.tasks > *scaleTasks {
				t.Log("left out; raise -scale-tasks to run it")
				return
			}
			checkScale(t, c.nodes, c.tasks, c.mean)
		})
	}
}

func checkScale(t *testing.T, nodes, tasks int, mean time.Duration) {
	s := newSim(scenario{
		seed: 1, class: "scale", size: nodes, m: simManifest(tasks, 0, false), taskTime: 2 * mean,
		concatTime: 100 * time.Millisecond, // a concat task only links results, whatever the program does
		inline:     true, bytes: 1, delay: time.Millisecond, ordered: true, limit: time.Hour, region: 256,
	})
	if err := s.run(); err != nil {
		t.Fatal(err)
	}

	var received []int
	total := 0
	for _, n := range s.nodes {
		received = append(received, n.received)
		total += n.received
	}
	took := s.now.Sub(s.start).Seconds()
	busy := mean.Seconds() * float64(tasks) / float64(simHas.Cores*nodes) / took
	t.Logf("%.1f s, %.0f%% busy, %.1f messages per task, %.0f per second at the busiest node",
		took, 100*busy, float64(total)/float64(tasks), float64(slices.Max(received))/took)
	if busy < 0.85 {
		t.Errorf("the slots were only %.0f%% busy", 100*busy)
	}
}
