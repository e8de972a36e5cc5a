package replica_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// allReceipts has a receipt for every result.
type allReceipts struct{ replicatest.NoLedgers }

func (allReceipts) Vouched(_ context.Context, _ protocol.CID, results []protocol.CID) map[protocol.CID]bool {
	vouched := map[protocol.CID]bool{}
	for _, root := range results {
		vouched[root] = false
	}
	return vouched
}

func TestResultsAvoidNodesThatCannotReadTheirJob(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		_, nodes := start(t, 3, func(n *node) {
			has := protocol.Needs{Cores: 1}
			if n.Index < 2 {
				has.Labels = protocol.CurrentLevel.Labels()
			}
			n.Cluster.Offer(has)
			replica.NewServer(n.Replicas, allReceipts{}, func() *protocol.Short { return nil }, func(context.Context) bool { return false })
		})
		writer := nodes[0]
		writer.Cluster.Discover(t.Context())
		holders := func(m *protocol.Manifest) (held []bool) {
			doc, err := protocol.SignManifest(*m, writer.Cluster.Key())
			must(t, err)
			job := protocol.JobID(doc)
			must(t, writer.Store.Put(t.Context(), job, doc))
			root := writer.Write("a result of " + job.String())
			_, err = writer.Replicas.Replicate(t.Context(), replica.Placement{Key: string(job), Roots: []protocol.CID{root}, Copies: 3, Job: job})
			must(t, err)
			for _, n := range nodes {
				held = append(held, n.Holds(root))
			}
			return held
		}
		m := jobtest.Manifest(1)
		if got := holders(m); slices.Contains(got, false) {
			t.Errorf("the nodes hold the result of an ordinary job: %v", got)
		}
		m.Schedule.Begin = m.Created.Add(time.Minute)
		if got := holders(m); !slices.Equal(got, []bool{true, true, false}) {
			t.Errorf("the nodes hold the result of a call with a delay: %v", got)
		}
	})
}
