package checkpoint

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

func TestCheckpointIsSentOnlyAfterAChange(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4)
		sent := func() (n int64) {
			for member := range f.services {
				n += f.Member(member).Wire.Sent()[keepCall.Name]
			}
			return n
		}
		wantSilence := func(when string) {
			t.Helper()
			before := sent()
			time.Sleep(3 * maintainEvery)
			if after := sent(); before == 0 || after != before {
				t.Errorf("%s, the number of records sent went from %d to %d", when, before, after)
			}
		}

		f.wantRun(f.ranked[3], "", "one")
		wantSilence("after the save")
		f.Kill(f.ranked[0])
		time.Sleep(2 * maintainEvery)
		wantSilence("after the lost copy was replaced")
	})
}

// The worker stores nothing for others, so the witnesses stay the same whatever happens to it.
func TestInterruptedSaveIsCompleted(t *testing.T) {
	type interruption func(f *fixture, worker int, p *publisher, root protocol.CID)
	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	sendToFirst := func(f *fixture, p *publisher, root protocol.CID) {
		r, err := p.advance(root)
		jobtest.Must(f.t, err)
		_, err = rpc.Ask(f.t.Context(), p.service.cfg.Cluster.Wire, f.ID(f.ranked[0]), keepCall, &keepRequest{r, true}, rpc.HoldWait)
		jobtest.Must(f.t, err)
	}
	for name, interrupt := range map[string]interruption{
		"the worker dies": func(f *fixture, worker int, p *publisher, root protocol.CID) {
			sendToFirst(f, p, root)
			f.Kill(worker)
		},
		"the worker restarts": func(f *fixture, worker int, p *publisher, root protocol.CID) {
			sendToFirst(f, p, root)
			f.Restart(worker)
		},
		"inherited files are not sent": func(f *fixture, _ int, p *publisher, root protocol.CID) {
			if p.service.KeepInherited(canceled, f.work.Job, f.work.Manifest, 2, root) == nil {
				f.t.Fatal("the files were sent")
			}
		},
		"the save is canceled": func(f *fixture, _ int, p *publisher, root protocol.CID) {
			if p.publish(canceled, root) == nil {
				f.t.Fatal("the save has succeeded")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				f := newFixture(t, 3)
				worker, second := f.ranked[2], f.services[f.ranked[1]]
				f.SetRoles(worker, protocol.RoleWork)
				s := f.mustStart(worker)
				s.steps("one")
				time.Sleep(2 * maintainEvery)

				root, err := s.cfg.Store.Add(t.Context(), protocol.CodecRaw, []byte("two"))
				jobtest.Must(t, err)
				interrupt(f, worker, &s.publisher, root)
				f.await("the second witness has a copy", func() bool {
					complete, _ := second.cfg.Store.Complete(t.Context(), root)
					return complete && slices.ContainsFunc(second.records.of(f.work.Job), func(r record) bool { return r.Root == root })
				})
			})
		})
	}
}

func TestDeliveryFromAnotherRegionIsRepeated(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		regions := []string{"home", "home", "far"}
		mesh := clustertest.New(t, clustertest.Config{Members: len(regions), Region: func(i int) string { return regions[i] }})
		s := Service{cfg: Config{Cluster: mesh.Member(0).Cluster}}
		for i, region := range regions {
			if got := s.isOutdated(delivery{sender: mesh.ID(i)}, nil); got != (region == "far") {
				t.Errorf("isOutdated is %t for a sender in the region %s", got, region)
			}
		}
	})
}

func TestFailingReplicationBacksOff(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 2)
		s := f.services[0]
		root, err := s.cfg.Store.Add(t.Context(), protocol.CodecRaw, []byte("state"))
		jobtest.Must(t, err)
		refused := record{Job: f.work.Job, Task: protocol.Key{Index: 7}, Version: 1, Root: root} // the job has no such task
		jobtest.Must(t, s.records.put(refused, f.work.Manifest.KeepUntil, delivery{}))
		var u upkeep
		fails := func() bool { return s.maintain(t.Context(), f.work.Job, f.work.Manifest.KeepUntil, &u) != nil }

		attempts := 0
		for range 2 * maxRetry / maintainEvery {
			if fails() {
				attempts++
			}
			time.Sleep(maintainEvery)
		}
		if attempts != 6 { // after 0, 5, 15, 35, 75 and 155 seconds
			t.Errorf("made %d attempts", attempts)
		}
		u.witnesses = u.witnesses[:1]
		if !fails() {
			t.Error("a new witness had to wait")
		}
	})
}
