//go:build e2e

package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/replay"
)

func TestScriptsStartByPriorityAndSubmission(t *testing.T) {
	for _, slots := range []int{1, 4} {
		b := newBatchSim(t, 1, 6, slots)
		b.submit(batchJob{tasks: 6 * slots, length: time.Minute})
		b.advance(time.Second)
		var plain, urgent, idle []*batchJob
		for i := range 90 {
			job := batchJob{length: 2*time.Second + b.upTo(10*time.Second), priority: []int{0, 0, 0, -1, 1}[i%5], tasks: 1 + 9*(i%7/6)}
			list := []*[]*batchJob{&idle, &plain, &urgent}[job.priority+1]
			*list = append(*list, b.submit(job))
		}
		b.advance(30 * time.Second)
		want := slices.Concat(urgent, plain, idle)
		for i, j := range want {
			if place := j.steward.State(b.now).Place; place != i+1 {
				t.Fatalf("job %d reports the place %d", i+1, place)
			}
		}
		b.finish(time.Hour)
		b.wantOrder(want...)
	}
}

// TestSimulationOfAMixedTrace submits wide and narrow jobs of three users, whose time limits are up to
// twice their run times. The slots must be busy for as long as jobs wait.
func TestSimulationOfAMixedTrace(t *testing.T) {
	const nodes, slots = 4, 8
	for seed := range uint64(1 + replay.Seeds()/300) {
		b := newBatchSim(t, seed, nodes, slots)
		b.loss = 0.002 * float64(seed%2)
		var jobs []*batchJob
		for range 200 {
			job := batchJob{by: []peer.ID{"ann", "bob", "cy"}[b.rng.IntN(3)], length: 5*time.Second + b.upTo(time.Minute)}
			job.slots, job.limit = []int{1, 1, 1, 1, 1, 1, 2, 2, 4, 8}[b.rng.IntN(10)], job.length+b.upTo(job.length)
			jobs = append(jobs, b.submit(job))
		}
		b.finish(time.Hour)
		use := b.utilization(jobs)
		if t.Logf("seed %d: %.3f of the slots were busy", seed, use); use < 0.9 {
			t.Fail()
		}
		// No job starves: each starts at most a few time limits after its owner's earlier ones.
		latest := map[peer.ID]time.Time{}
		for i, j := range jobs {
			if last, known := latest[j.by]; known && j.starts[0].Sub(last) > 6*time.Minute || len(j.starts) != 1 {
				t.Errorf("seed %d: job %d of %d slots started at %v, and its predecessors by %s", seed, i, j.slots, j.starts, last)
			}
			if j.starts[0].After(latest[j.by]) {
				latest[j.by] = j.starts[0]
			}
		}
	}
}

func TestSubmittersShareTheScriptQueue(t *testing.T) {
	for _, slots := range []int{1, 8} {
		b := newBatchSim(t, 1, 2, slots)
		long := b.submit(batchJob{by: "ann", tasks: 1000, length: 20 * time.Second})
		b.advance(5 * time.Second)
		short := b.submit(batchJob{by: "bob", tasks: 5000, length: 3 * time.Second})
		b.advance(5 * time.Minute)
		ann, bob := time.Duration(len(long.starts))*long.length, time.Duration(len(short.starts))*short.length
		if share := float64(bob) / float64(ann+bob); share < 0.4 || share > 0.6 {
			t.Errorf("with %d slots, the later submitter got %.2f of the mesh", slots, share)
		}
	}
}
