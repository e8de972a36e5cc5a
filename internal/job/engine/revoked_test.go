package engine

import (
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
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
