package engine

import (
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// A storing member makes up a submitter with a revoked token, and vouches for its job.
func TestJobOfAFormerMemberStartsNoTask(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		m := *n.manifest(n.finalJob(t))
		storing, madeUp := n.addPeer(protocol.RoleStore), n.addPeer(protocol.RoleSubmit)
		n.mesh.Revoke(madeUp.Index, false)
		doc, err := protocol.SignManifest(m, madeUp.Cluster.Key())
		must(t, err)
		job := protocol.JobID(doc)
		must(t, n.Store.Put(t.Context(), job, doc))

		commit := storing.fact(t, protocol.Fact{Job: job, Kind: protocol.Committed, Copies: 1})
		storing.send(t, &protocol.Done{Job: job, Facts: []protocol.Signed{commit}})
		await(t, "the job to be loaded", func() bool { return n.manifest(job) != nil })
		n.mesh.Kill(storing.Index) // so that the node coordinates the job
		time.Sleep(orphanGrace + 10*revokedEvery)

		st := n.State(t.Context(), job)
		if st.Executions > 0 || st.State != protocol.StateFailed || !strings.Contains(st.Error, "its submitter was removed") {
			t.Errorf("the job is %s (%s), after %d runs", st.State, st.Error, st.Executions)
		}
	})
}

// receipts returns the number of receipts in the node's ledger of a job.
func (n *testNode) receipts(t *testing.T, job protocol.CID) (count int) {
	t.Helper()
	n.inLoop(t, func(_ time.Time, l *loop) {
		for _, d := range l.jobs[job].plan.Ledger.LackedBy(&protocol.Announce{Job: job, Want: true}) {
			count += len(d.Receipts)
		}
	})
	return count
}

func TestConcatReceiptOfACompromisedMemberCountsOnlyAfterTheEnd(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.hangingJob(t)
		storing, stolen := n.addPeer(protocol.RoleStore), n.addPeer(protocol.RoleWork)
		concat := stolen.done(t, job, protocol.Key{Stage: scheduler.DataStage(n.manifest(job)) + 1})
		stolen.send(t, concat)
		await(t, "the receipt to be accepted", func() bool { return n.receipts(t, job) == 1 })

		n.mesh.Revoke(stolen.Index, true)
		await(t, "the receipt to be discarded", func() bool { return n.receipts(t, job) == 0 })
		storing.send(t, concat)
		if n.receipts(t, job) > 0 {
			t.Error("the open job has accepted the receipt again")
		}

		concat.Facts = []protocol.Signed{storing.fact(t, protocol.Fact{Job: job, Kind: protocol.Failed, Text: "over"})}
		storing.send(t, concat)
		await(t, "the receipt to be accepted with the job's end", func() bool { return n.receipts(t, job) == 1 })
	})
}

func TestReopenedJobDiscardsTheResultsOfACompromisedMember(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		m := *n.manifest(n.hangingJob(t))
		m.Items = 1 // so that the job merges
		m.Mode = protocol.Provenance
		job := jobtest.JobID(1)
		must(t, n.load(job, &m, n.id, forMessage))
		storing, stolen := n.addPeer(protocol.RoleStore), n.addPeer(protocol.RoleWork)
		failure := stolen.done(t, job, protocol.Key{})
		failure.Facts = []protocol.Signed{storing.fact(t, protocol.Fact{Job: job, Kind: protocol.Failed, Verdict: &protocol.Verdict{}})}
		storing.send(t, failure)

		n.mesh.Revoke(stolen.Index, true)
		n.inLoop(t, func(_ time.Time, l *loop) { l.remove(job) })
		must(t, n.load(job, &m, n.id, forMessage)) // as from the archive
		time.Sleep(2 * revokedEvery)
		if st := n.State(t.Context(), job); !st.Voidable || n.receipts(t, job) != 1 {
			t.Fatalf("the job is %s, with %d receipts; want a failure that has kept its receipt", st.State, n.receipts(t, job))
		}

		reopened := storing.fact(t, protocol.Fact{Job: job, Kind: protocol.Reopened, Epoch: 1})
		storing.send(t, &protocol.Done{Job: job, Facts: []protocol.Signed{reopened}})
		time.Sleep(revokedEvery / 10)
		st := n.State(t.Context(), job)
		if onDisk := n.Ledgers.Receipts(t.Context(), job); st.Epoch != 1 || n.receipts(t, job)+len(onDisk) > 0 {
			t.Errorf("in epoch %d, the job has %d receipts in memory and %d on disk", st.Epoch, n.receipts(t, job), len(onDisk))
		}
	})
}
