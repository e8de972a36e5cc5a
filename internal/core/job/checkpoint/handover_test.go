package checkpoint

import (
	"testing"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// The only holder drains right after another node has begun to store, and before Run has noticed that.
func TestHandOverReachesANewWitness(t *testing.T) {
	for _, makeCopies := range []bool{true, false} {
		clustertest.Run(t, func(t *testing.T) {
			f := newFixture(t, 2)
			leaving, successor := f.services[0], f.services[1]
			f.SetRoles(1, protocol.RoleWork)
			f.wantRun(0, "", "one")
			f.SetRoles(1, protocol.AllRoles()...)
			f.Drain(0, true)
			if !makeCopies { // the drain has copied the content
				jobtest.Must(t, successor.cfg.Replicas.FetchDAG(t.Context(), leaving.records.of(f.work.Job)[0].Root))
			}
			if f.leases(1) > 0 {
				t.Fatal("the successor has the record already")
			}

			if failed, err := leaving.HandOver(t.Context(), makeCopies); failed > 0 {
				t.Fatal(err)
			}
			f.Kill(0)
			f.wantRun(1, "one")
		})
	}
}

func TestPruneKeepsOnlyWhatAJobCanUse(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		s := f.services[0]
		f.wantRun(0, "", "one")
		root := s.records.of(f.work.Job)[0].Root
		if s.Prune(t.Context()); f.leases(0) != 1 {
			t.Error("dropped the checkpoint of a running job")
		}
		f.ended.Store(true)
		if s.Prune(t.Context()); f.leases(0) != 0 {
			t.Error("kept the checkpoint of a successful job")
		}

		directory, err := s.cfg.Store.Add(t.Context(), protocol.CodecDagPB, emptyDir)
		jobtest.Must(t, err)
		for c, want := range map[protocol.CID]bool{root: true, directory: false, f.work.Job: false} {
			if s.IsCheckpoint(t.Context(), c) != want {
				t.Errorf("IsCheckpoint(%s) is not %t", c, want)
			}
		}
	})
}
