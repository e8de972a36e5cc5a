//go:build e2e

package watch

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/delegation"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/feature/access/locate"
	"github.com/meshnode/meshnode/protocol"
)

// The watch runs on the first member.
const (
	self = iota
	other
)

var (
	private = protocol.Access{}
	port    = protocol.Access{SharePort: []string{api.Everyone}}
	shell   = protocol.Access{ShareShell: []string{api.Everyone}}
)

// fixture is a mesh whose members say that they have one ready replica of every job.
type fixture struct {
	t       *testing.T
	mesh    *clustertest.Mesh
	states  jobtest.States
	watcher Watcher
}

func serveOneReplica(_ context.Context, _ peer.ID, q *service.ReplicasRequest) (*service.ReplicasResponse, error) {
	if q.Wait {
		time.Sleep(service.Patience)
	}
	return &service.ReplicasResponse{Replicas: []protocol.Replica{{State: protocol.ReplicaReady}}}, nil
}

func withFixture(t *testing.T, test func(t *testing.T, f *fixture)) {
	clustertest.Run(t, func(t *testing.T) {
		f := &fixture{t: t}
		f.mesh = clustertest.New(t, clustertest.Config{Members: 2, Setup: func(m *clustertest.Member) {
			jobs := client.New(client.Config{Cluster: m.Cluster, Local: &f.states, Group: m.Group, Logger: m.Logger})
			rpc.Handle(m.Wire, service.ReplicasCall, serveOneReplica)
			if m.Index == self {
				finder := &locate.Finder{Checker: &delegation.Checker{Cluster: m.Cluster, Jobs: jobs}}
				finder.Store, finder.Replicas = jobtest.Storage(t, m)
				f.watcher.Finder = finder
			}
		}})
		test(t, f)
	})
}

// submit adds a running job with replicas on the given nodes.
func (f *fixture) submit(by int, m *protocol.Manifest, nodes ...peer.ID) protocol.CID {
	job := jobtest.Sign(f.t, f.mesh.Member(by), f.watcher.Finder.Store, m)
	f.states.Set(protocol.JobState{Job: job, State: protocol.StateRunning, Nodes: nodes})
	return job
}

func (f *fixture) replace(job, by protocol.CID) {
	f.states.Set(protocol.JobState{Job: job, State: protocol.StateCancelled, Service: &protocol.ServiceState{Successor: by}})
}

// watch runs a watch for long enough to learn everything. It returns the last view, and why the watch has ended.
// Meanwhile is called halfway.
func (f *fixture) watch(job protocol.CID, meanwhile func()) (api.ServiceView, error) {
	const half = 3 * time.Second
	w, err := f.watcher.Open(f.t.Context(), job.String())
	jobtest.Must(f.t, err)
	ctx, cancel := context.WithCancel(f.t.Context())
	ended := make(chan error)
	go func() { ended <- w.Run(ctx) }()
	time.Sleep(half)
	meanwhile()
	time.Sleep(half)
	view, _ := w.View()
	cancel()
	return view, <-ended
}

func TestOpenRefuses(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		for job, want := range map[protocol.CID]error{
			f.submit(other, jobtest.Service(private)): api.ErrNoAccess,
			f.submit(self, jobtest.Manifest(1)):       ErrNoService,
			jobtest.JobID(0):                          api.ErrUnknownJob,
		} {
			if _, err := f.watcher.Open(t.Context(), job.String()); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

func TestWatchFollowsOnlyEntitledSuccessors(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		for name, c := range map[string]struct {
			old, next protocol.Access
			by        int
			unlinked  bool
			want      error // context.Canceled if the watch goes on
		}{
			"the submitter's":         {old: private, next: private, by: self, want: context.Canceled},
			"a member with a shell":   {old: shell, next: port, by: other, want: context.Canceled},
			"a member with the port":  {old: port, next: shell, by: other, want: api.ErrEnded},
			"one that is not shared":  {old: shell, next: private, by: other, want: api.ErrNoAccess},
			"one that names no other": {old: private, next: private, by: self, unlinked: true, want: api.ErrEnded},
		} {
			old := f.submit(self, jobtest.Service(c.old))
			m := jobtest.Service(c.next, old)
			if c.unlinked {
				m.Service.Replaces = nil
			}
			next := f.submit(c.by, m, f.mesh.ID(other))
			view, err := f.watch(old, func() { f.replace(old, next) })
			follows := errors.Is(c.want, context.Canceled)
			if !errors.Is(err, c.want) || (view.Job == next) != follows || (len(view.Replicas) == 1) != follows {
				t.Errorf("%s: got %v with the view %+v, want %v", name, err, view, c.want)
			}
		}
	})
}

func TestWatchFollowsATakeoverOnceItKnowsOfTheRemoval(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.mesh.SetRoles(self, protocol.RoleAdmin, protocol.RoleStore, protocol.RoleWork)
		old := f.submit(other, jobtest.Service(port))
		next := f.submit(self, jobtest.Service(port, old), f.mesh.ID(self))
		f.states.Set(protocol.JobState{Job: old, State: protocol.StateRunning, Service: &protocol.ServiceState{Successor: next}})
		if view, _ := f.watch(old, func() {}); view.Job != old {
			t.Errorf("the watch follows a takeover from a current member: %+v", view)
		}

		view, err := f.watch(old, func() {
			f.mesh.Revoke(other, false)
			f.replace(old, next)
		})
		if view.Job != next || !errors.Is(err, context.Canceled) {
			t.Errorf("got %v with the view %+v", err, view)
		}
	})
}

func TestWatchUsesOnlyPredecessorsThatMayBeReplaced(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		worker := f.mesh.ID(other)
		shared, unshared := f.submit(self, jobtest.Service(shell), worker), f.submit(self, jobtest.Service(private), worker)
		next := f.submit(other, jobtest.Service(port, unshared, shared))
		view, _ := f.watch(next, func() {})
		if view.Job != next || len(view.Replicas) != 1 || view.Replicas[0].Job != shared {
			t.Errorf("got the view %+v, want only the replica of %s", view, shared)
		}
	})
}

func TestWatchIgnoresANodeThatMayNotWork(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.mesh.SetRoles(other, protocol.RoleSubmit)
		job := f.submit(self, jobtest.Service(private), f.mesh.ID(self), f.mesh.ID(other))
		view, _ := f.watch(job, func() {})
		if len(view.Replicas) != 1 || view.Replicas[0].Node != f.mesh.ID(self) {
			t.Errorf("got the replicas %+v", view.Replicas)
		}
	})
}

func TestReplicasOfALostNodeTurnUnready(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		job := f.submit(self, jobtest.Service(private), f.mesh.ID(self), f.mesh.ID(other))
		view, _ := f.watch(job, func() { f.mesh.Kill(other) })
		isWrong := func(r api.Replica) bool { return (r.State == protocol.ReplicaReady) != (r.Node == f.mesh.ID(self)) }
		if len(view.Replicas) != 2 || slices.ContainsFunc(view.Replicas, isWrong) {
			t.Errorf("got the replicas %+v", view.Replicas)
		}
	})
}
