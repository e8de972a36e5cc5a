//go:build e2e

package control

import (
	"context"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// The members, by their rights to the service of a fixture.
const (
	owner = iota
	withShell
	withPort
	stranger
	members
)

// fixture is the Control of the owner's node, and a fake of its coordinator of one service.
type fixture struct {
	control *Control
	mesh    *clustertest.Mesh
	store   *storage.Store

	job      protocol.CID
	manifest *protocol.Manifest
	passed   int // demands and handovers
	observed []protocol.JobState
}

func (f *fixture) Manifest(job protocol.CID) *protocol.Manifest {
	if job != f.job {
		return nil
	}
	return f.manifest
}

func (f *fixture) Demand(context.Context, protocol.CID, scheduler.Balancer, int) { f.passed++ }
func (f *fixture) HandOver(context.Context, scheduler.Handover, time.Time)       { f.passed++ }
func (f *fixture) Updates(context.Context) []service.Update                      { return nil }

func (f *fixture) ObservePredecessor(_ context.Context, _ protocol.CID, st *protocol.JobState) *scheduler.Handover {
	f.observed = append(f.observed, *st)
	return nil
}

func withFixture(t *testing.T, test func(t *testing.T, f *fixture)) {
	clustertest.Run(t, func(t *testing.T) {
		f := &fixture{}
		f.mesh = clustertest.New(t, clustertest.Config{Members: members, Setup: func(m *clustertest.Member) {
			if m.Index == owner {
				f.control = &Control{Cluster: m.Cluster, Coordinators: f}
				f.store, f.control.Replicas = jobtest.Storage(t, m)
			}
			jobs := client.New(client.Config{Cluster: m.Cluster, Store: f.store, Local: &jobtest.States{}, Group: m.Group, Logger: m.Logger})
			if m.Index == owner {
				f.control.Jobs = jobs
			}
		}})
		f.manifest = jobtest.Service(protocol.Access{
			ShareShell: []string{f.mesh.ID(withShell).String()}, SharePort: []string{f.mesh.ID(withPort).String()},
		})
		f.job = jobtest.Sign(t, f.mesh.Member(owner), f.store, f.manifest)
		test(t, f)
	})
}

func TestOnlyMembersThatMayConnectScaleAService(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		for from, want := range map[int]bool{owner: true, withShell: true, withPort: true, stranger: false} {
			f.passed = 0
			_, err := f.control.demand(t.Context(), f.mesh.ID(from), &service.Demand{Job: f.job, Open: 1})
			if (err == nil) != want || (f.passed == 1) != want {
				t.Errorf("member %d: %d demands were passed on, %v", from, f.passed, err)
			}
		}
	})
}

func TestHandoverNeedsAnEntitledSuccessor(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.mesh.SetRoles(withPort, protocol.RoleSubmit, protocol.RoleWork)
		for name, c := range map[string]struct {
			submitter, sender int
			replaces          protocol.CID
			want              bool
		}{
			"the owner's update":           {owner, stranger, f.job, true},
			"a member with a shell":        {withShell, stranger, f.job, true},
			"a member with the port":       {withPort, stranger, f.job, false},
			"a stranger":                   {stranger, stranger, f.job, false},
			"an update of another job":     {owner, owner, jobtest.JobID(0), false},
			"a sender that stores nothing": {owner, withPort, f.job, false},
		} {
			f.passed = 0
			next := jobtest.Service(protocol.Access{ShareShell: []string{api.Everyone}}, c.replaces)
			h := &scheduler.Handover{Job: f.job, Successor: jobtest.Sign(t, f.mesh.Member(c.submitter), f.store, next), Complete: true}
			_, err := f.control.handOver(t.Context(), f.mesh.ID(c.sender), h)
			if (err == nil) != c.want || (f.passed == 1) != c.want {
				t.Errorf("%s: %d handovers were passed on, %v", name, f.passed, err)
			}
		}
	})
}

func TestUnknownPredecessorHasEndedOnlyIfNoMemberIsOffline(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		u := service.Update{Job: f.job, Predecessor: jobtest.JobID(0)}
		f.control.advance(t.Context(), u)
		if len(f.observed) != 1 || !f.observed[0].State.Ended() {
			t.Fatalf("the update has observed %v", f.observed)
		}
		f.mesh.Kill(stranger)
		f.control.advance(t.Context(), u)
		if len(f.observed) != 1 {
			t.Error("a predecessor that an offline member may have counts as ended")
		}
	})
}
