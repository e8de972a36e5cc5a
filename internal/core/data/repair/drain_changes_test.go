package repair

import (
	"errors"
	"fmt"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestDrainIgnoresWhatAJobNoLongerNeeds(t *testing.T) {
	const dropped, kept = 3, maxRetries + 2
	for _, last := range []bool{false, true} {
		clustertest.Run(t, func(t *testing.T) {
			r := start(t, 3)
			n, id := r.nodes[0], cidOf("schedule")
			runs := []scheduler.Item{{Root: n.leased(t, "also pinned"), Job: id, Copies: 2}}
			for len(runs) < dropped+kept {
				runs = append(runs, scheduler.Item{Root: n.Write(fmt.Sprint("run ", len(runs))), Job: id, Copies: 2})
			}
			current := job{needed: runs[dropped:]}
			for _, run := range runs[:dropped] {
				current.obsolete = append(current.obsolete, run.Root)
			}
			r.mu.Lock()
			r.jobs[id] = job{needed: runs}
			r.current = map[protocol.CID]job{id: current}
			r.mu.Unlock()

			status, err := n.drainer.Drain(t.Context(), api.DrainOptions{Last: last}, nil)
			if err != nil || status.Roots != status.Held || last && status.Handover.Count > 0 {
				t.Errorf("last=%v: Drain returned %+v, %v", last, status, err)
			}
			for i, run := range runs {
				needed := i == 0 || i >= dropped
				copies := replicatest.Copies(r.nodes[1:], run.Root)
				if needed && (copies == 0 || !last && copies < 2) {
					t.Errorf("last=%v: run %d has %d copies on other nodes", last, i, copies)
				}
			}
		})
	}
}

func TestDrainFailsForAResultThatIsStillNeeded(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 3)
		n := r.nodes[0]
		r.addJob("open", 2, job{needed: []scheduler.Item{{Root: n.Write("no node takes its receipt"), Job: cidOf("open"), Copies: 2}}})
		if status, err := n.drainer.Drain(t.Context(), api.DrainOptions{}, nil); !errors.Is(err, api.ErrNotDrained) || status.Short != 1 {
			t.Errorf("Drain returned %+v, %v", status, err)
		}
	})
}

func TestDrainEndsWhileResultsKeepArriving(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 3)
		n := r.nodes[0]
		const runs = 10
		for i := range runs {
			r.nodes[1].Write(fmt.Sprint("run ", i))
		}
		arrived := 0
		r.mu.Lock()
		r.jobs[cidOf("schedule")] = job{}
		r.onItems = func(j *job) { // each pass finds a new one
			if arrived < runs {
				j.needed = append(j.needed, scheduler.Item{Root: n.Write(fmt.Sprint("run ", arrived)), Copies: 2})
				arrived++
			}
		}
		r.mu.Unlock()
		if status, err := n.drainer.Drain(t.Context(), api.DrainOptions{}, nil); err != nil || status.Roots != 1 {
			t.Errorf("Drain returned %+v, %v, want only the result from before it began", status, err)
		}
	})
}
