package repair

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func TestDrainNamesTheJobsOfLeasedContent(t *testing.T) {
	for _, last := range []bool{false, true} {
		clustertest.Run(t, func(t *testing.T) {
			r := start(t, 2)
			n, heir := r.nodes[0], r.nodes[1]
			lease := func(text string, names ...string) protocol.CID {
				root := n.Write(text)
				for _, name := range names {
					must(t, n.Store.Lease(name+"/"+text, []protocol.CID{root}, nil, time.Now().Add(100*time.Hour)))
				}
				return root
			}
			a, b := cidOf("a"), cidOf("b")
			ofJob := func(job protocol.CID) string { return replica.JobLeasePrefix + job.String() }
			want := map[protocol.CID][]protocol.CID{ // "" stands for a lease of no job
				lease("checkpoint", replica.CheckpointLeasePrefix+a.String()): {a},
				lease("shared", ofJob(a), ofJob(b)):                           {a, b},
				lease("also held", ofJob(a), "held"):                          {""},
				lease("unneeded", ofJob(removedJob)):                          nil,
			}

			if status, err := n.drainer.Drain(t.Context(), api.DrainOptions{Last: last}, nil); err != nil {
				t.Fatalf("last=%v: Drain returned %+v, %v", last, status, err)
			}
			got := map[protocol.CID][]protocol.CID{}
			must(t, heir.Store.Leases(func(l storage.Lease) error {
				job, _ := replica.JobOfLease(l.Name)
				got[l.Roots[0]] = append(got[l.Roots[0]], job)
				return nil
			}))
			for root, jobs := range want {
				if !slices.Equal(slices.Sorted(slices.Values(got[root])), slices.Sorted(slices.Values(jobs))) {
					t.Errorf("last=%v: the heir keeps %s for %q, want %q", last, root, got[root], jobs)
				}
			}
		})
	}
}
