package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
)

// A node may hold a job's input without knowing the job, and must still check who removes it.
func TestRemovalEndsLeasesOfUnknownJob(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		doc := n.cloneManifest(t, n.finalJob(t), 0)
		job := protocol.JobID(doc)
		must(t, n.Store.Put(t.Context(), job, doc))
		must(t, n.hold(t, &protocol.Hold{Blocks: []protocol.CID{job}, Until: replica.Unix(time.Now().Add(time.Hour)), For: job}))
		for _, role := range []string{protocol.RoleSubmit, protocol.RoleAdmin} {
			p := n.addPeer(role)
			failure := call(t, p, protocol.CancelCall, &protocol.Cancel{Job: job, Fact: p.fact(t, protocol.Fact{Job: job, Kind: protocol.Removed})})
			jobs, err := n.Replicas.Leases.Jobs()
			must(t, err)
			if leased, allowed := slices.Contains(jobs, job), role == protocol.RoleAdmin; leased == allowed || (failure == "") != allowed {
				t.Errorf("after a removal with the role %s: leased=%v, %q", role, leased, failure)
			}
		}
	})
}

func TestRemovalSurvivesRestart(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.finalJob(t)
		_, err := n.jobs.Remove(t.Context(), job)
		must(t, err)
		n = n.restart(t)
		if s := n.Summary(t.Context(), job); !s.Removed() || s.End != protocol.Final {
			t.Errorf("the summary is %+v, want that of a final job that was removed", s)
		}
		if err := n.hold(t, &protocol.Hold{Blocks: []protocol.CID{job}, Until: 1, For: job}); err == nil {
			t.Error("the node accepted a copy for the removed job")
		}
	})
}
