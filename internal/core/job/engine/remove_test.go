package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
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

// erasedJob runs a job, removes it and erases it. It also returns the job as it was before the removal.
func (n *testNode) erasedJob(t *testing.T) (protocol.CID, protocol.HandedJob) {
	t.Helper()
	job := n.finalJob(t)
	handed, _ := n.Pack(t.Context(), job)
	_, err := n.jobs.Remove(t.Context(), job)
	must(t, err)
	must(t, n.Erase(t.Context(), job))
	return job, handed
}

// A peer that has missed the removal learns of it from every message, and none brings a record back.
func TestErasedJobIsNotRevived(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, handed := n.erasedJob(t)
		n = n.restart(t)
		p := n.addPeer(protocol.RoleStore, protocol.RoleWork)
		versions := &protocol.EndedJobs{Jobs: []protocol.JobVersion{{Job: job, Digest: protocol.Digest{1}}}}
		for _, mention := range []func(){
			func() { p.send(t, &protocol.Announce{Job: job}) },
			func() { p.send(t, &protocol.Done{Job: job, Facts: handed.Facts, Receipts: handed.Receipts}) },
			func() { call(t, p, protocol.HandJobsCall, &protocol.HandJobs{Jobs: []protocol.HandedJob{handed}}) },
			func() { call(t, p, protocol.StatusCall, &protocol.JobRef{Job: job, Ended: versions}) },
		} {
			mention()
			p.awaitFact(t, job, protocol.Removed)
		}
		if call(t, p, protocol.CommitCall, &protocol.Commit{Manifest: handed.Sent[0].Data}) == "" {
			t.Error("the node has accepted another commit")
		}

		jobs, err := n.Ledgers.Jobs()
		must(t, err)
		if st := n.State(t.Context(), job); len(jobs) > 0 || st.Removal == nil || st.State != protocol.StateFinal {
			t.Errorf("the node has the ledgers %v, and the state %+v", jobs, st)
		}
	})
}

// The jobs that wait for a removed one need to know that it has succeeded.
func TestBestTombstoneStays(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, _ := n.erasedJob(t)
		best := n.catalog.Summary(job)
		ignorant := *best
		ignorant.End, ignorant.State.State, ignorant.State.Done = protocol.Removed, protocol.StateCancelled, 0
		n.inLoop(t, func(_ time.Time, l *loop) { must(t, l.erase(ignorant.Tombstone())) })

		p := n.addPeer(protocol.RoleStore)
		for better, sent := range []ledger.Summary{*best, ignorant} {
			q := &tombstonesRequest{Tombstones: []ledger.Summary{sent}}
			a, err := rpc.Ask(t.Context(), p.Wire, n.id, tombstonesCall, q, rpc.CallWait)
			must(t, err)
			if st := n.State(t.Context(), job); st.State != protocol.StateFinal || len(a.Better) != better {
				t.Errorf("after a tombstone that is %s, the job is %s, and %d came back", sent.State.State, st.State, len(a.Better))
			}
		}
	})
}

func TestTombstoneNeedsTheRightToRemove(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.finalJob(t)
		p := n.addPeer(protocol.RoleStore, protocol.RoleSubmit)
		s := n.Summary(t.Context(), job)
		s.State.Submitter = p.Cluster.ID()
		s.State.Removal = new(p.fact(t, protocol.Fact{Job: job, Kind: protocol.Removed}))
		call(t, p, tombstonesCall, &tombstonesRequest{Tombstones: []ledger.Summary{*s.Tombstone()}})
		if n.Summary(t.Context(), job).Removed() {
			t.Error("a member has removed another member's job")
		}
	})
}
