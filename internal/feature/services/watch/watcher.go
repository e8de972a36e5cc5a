// Package watch follows the replicas of a service for a balancer, from any node.
//
// The coordinators only say which nodes have replicas. A [Watch] asks those nodes itself, and keeps the replicas
// that answer, so traffic goes on without any coordinator. All methods are safe for concurrent use.
package watch

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/feature/access/locate"
	"github.com/meshnode/meshnode/protocol"
)

// ErrNoService reports that a job is not a service. It matches api.ErrInput.
var ErrNoService = cause.Reword(api.ErrInput, "the job is not a service")

// Watcher finds the replicas of services.
type Watcher struct{ Finder *locate.Finder }

// Open returns a Watch of the service that a user means; see package jobname. The caller must call its Run method.
// It fails with ErrNoService, api.ErrUnknownJob, api.ErrNoAccess and api.ErrInput.
func (wr *Watcher) Open(ctx context.Context, name string) (*Watch, error) {
	job, err := wr.Finder.Resolve(ctx, name)
	if err != nil {
		return nil, err
	}
	v, err := wr.load(ctx, job)
	switch {
	case err != nil:
		return nil, err
	case v.manifest.Service.IsZero():
		return nil, ErrNoService
	case !wr.mayConnect(v):
		return nil, wr.Finder.NotShared(job)
	}
	w := newWatch(wr, v)
	w.followLinks(ctx)
	return w, nil
}

// load returns a job with its state and its verified manifest.
func (wr *Watcher) load(ctx context.Context, job protocol.CID) (*version, error) {
	st, err := wr.Finder.Jobs.State(ctx, job)
	if err != nil {
		return nil, err
	}
	m, err := wr.manifest(ctx, job, st.Stewards)
	if err != nil {
		return nil, err
	}
	return &version{job: job, manifest: m, state: st, workers: map[peer.ID]*worker{}}, nil
}

func (wr *Watcher) manifest(ctx context.Context, job protocol.CID, holders []peer.ID) (*protocol.Manifest, error) {
	m, err := wr.Finder.Replicas.Manifest(ctx, job, wr.Finder.Cluster.Sources(holders))
	if err != nil {
		return nil, fmt.Errorf("reading job %s: %w", job, replica.NotFound(job, err))
	}
	return m, nil
}

func (wr *Watcher) mayConnect(v *version) bool {
	return wr.Finder.RightTo(v.manifest) != rights.None
}

// mayWork reports whether a node may have replicas. A job's state is unsigned, and any member may have reported it.
// The roles of a node in another region may be unknown.
func (wr *Watcher) mayWork(node peer.ID) bool {
	roles := wr.Finder.Cluster.Roles(node)
	return len(roles) == 0 || slices.Contains(roles, protocol.RoleWork)
}

// Annotate adds the details to the status of a service that has not ended. It omits what it cannot learn quickly.
func (wr *Watcher) Annotate(ctx context.Context, st *api.JobStatus) {
	if st.Service == nil || st.State.Ended() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.BroadcastWait)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { wr.addReplicas(ctx, st) })
	if st.Service.Restarts > 0 {
		wg.Go(func() { st.Service.LastExit = wr.lastExit(ctx, st) })
	}
	if m, err := wr.manifest(ctx, st.Job, st.Stewards); err == nil {
		st.Service.Check = m.Service.Ready
		st.Service.Sticky = m.Service.Sticky
		st.Service.Replaces = m.Service.Replaces
	}
}

// addReplicas lists the replicas that the workers report. If all workers answer, it also recounts the ready ones,
// because the coordinator is a heartbeat behind.
func (wr *Watcher) addReplicas(ctx context.Context, st *api.JobStatus) {
	lists := make([][]api.Replica, len(st.Nodes))
	q := &service.ReplicasRequest{Job: st.Job}
	fanout.Each(len(st.Nodes), st.Nodes, func(i int, node peer.ID) {
		if a, err := rpc.Ask(ctx, wr.Finder.Cluster.Wire, node, service.ReplicasCall, q, rpc.CallWait); err == nil {
			lists[i] = describe(st.Job, node, wr.Finder.NodeName(node), a.Replicas)
		}
	})
	s := st.Service
	s.Replicas = slices.Concat(lists...)

	someSilent := slices.ContainsFunc(lists, func(list []api.Replica) bool { return list == nil })
	if someSilent || len(st.Nodes) >= protocol.MaxSources {
		return
	}
	s.Ready = 0
	for _, r := range s.Replicas {
		if r.State == protocol.ReplicaReady {
			s.Ready++
		}
	}
	s.Running = max(s.Running, s.Ready)
}

func (wr *Watcher) lastExit(ctx context.Context, st *api.JobStatus) *api.ReplicaExit {
	runs := wr.Finder.Jobs.Runs(ctx, protocol.JobState{Job: st.Job, Region: st.Region, State: st.State})
	for _, r := range slices.Backward(runs) {
		if r.Failed != "" {
			name := wr.Finder.NodeName(r.Worker)
			return &api.ReplicaExit{Task: r.Task.String(), Node: r.Worker, NodeName: name, Reason: r.Failed, Tail: string(r.Tail)}
		}
	}
	return nil
}

// describe returns the public form of a node's replicas, which is never nil.
func describe(job protocol.CID, node peer.ID, name string, replicas []protocol.Replica) []api.Replica {
	out := make([]api.Replica, len(replicas))
	for i, r := range replicas {
		out[i] = api.Replica{Job: job, Task: protocol.Key{Index: r.Index}.String(), Node: node, NodeName: name, State: r.State}
	}
	return out
}
