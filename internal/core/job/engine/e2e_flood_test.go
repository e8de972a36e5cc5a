//go:build e2e

package engine

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/protocol"
)

// During a flood of well-formed messages, a node answers queries, accepts jobs and does not grow.
// The test runs in real time, because virtual time hides a busy loop.
func TestNodeSurvivesFloods(t *testing.T) {
	n := startMesh(t, 1).nodes[0]
	job, unknown := n.hangingJob(t), jobtest.JobID(0)
	p := n.addPeer(protocol.RoleWork)
	var tasks []protocol.Key
	var offers []protocol.Message
	for i := range 1000 {
		tasks = append(tasks, protocol.Key{Index: i})
		offers = append(offers, &protocol.Offer{Job: unknown, Reservation: uint64(i), Tasks: protocol.MaxOfferBatch})
	}
	large := &protocol.Ping{Boot: 1, Claims: []protocol.Claim{{Job: unknown, Tasks: tasks}, {Job: job, Tasks: tasks}}}
	for range protocol.MaxInputs {
		large.Jobs = append(large.Jobs, unknown)
	}
	for name, f := range map[string]struct {
		kind     string
		bytes    []byte
		messages int64
	}{
		"small pings":   {"ping", frames(&protocol.Ping{Boot: 1}), 3000},
		"large pings":   {"ping", frames(large), 300},
		"offers":        {"offer", frames(offers...), 3000},
		"unknown tasks": {"done", frames(p.done(t, job, protocol.Key{Index: 7})), 300},
		"announcements": {"announce", frames(&protocol.Announce{Job: job, Have: [][]byte{make([]byte, protocol.MaxTasks/8)}, Reply: true}), 300},
	} {
		t.Run(name, func(t *testing.T) {
			heap, want := liveHeap(), n.received(f.kind)+f.messages
			stop := p.flood(t, f.bytes)
			await(t, "the flood", func() bool {
				asked := time.Now()
				if st, took := n.State(t.Context(), job), time.Since(asked); st == nil || st.State.Ended() || took > 10*time.Second {
					t.Fatalf("after %v, the job is %+v", took, st)
				}
				return n.received(f.kind) >= want
			})
			if n.State(t.Context(), n.submitJob(t, "hang@1")) == nil {
				t.Fatal("an accepted job is unknown")
			}
			stop()
			if grown := liveHeap() - heap; grown > 64<<20 {
				t.Errorf("the heap grew by %d bytes", grown)
			}
		})
	}
	if st := n.State(t.Context(), job); st.State.Ended() {
		t.Fatalf("the job is %+v", st)
	}
}
