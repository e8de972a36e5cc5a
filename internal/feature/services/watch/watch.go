package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

// The coordinators are asked for new workers every refreshEvery, and every eagerRefresh while requests wait and no
// replica exists. Both are well below the time for which a replica must be ready before it replaces another.
const (
	refreshEvery = time.Second
	eagerRefresh = 100 * time.Millisecond
)

// Watch follows one service through its updates.
//
// Invariant: each of its versions is the job that the user named, or is linked to an earlier one by a signed
// manifest; see rights.Replaces.
type Watch struct {
	watcher *Watcher
	pool    *sshclient.Pool
	demand  demand
	wake    chan struct{} // asks for a refresh

	// Only Run uses these.
	settled map[protocol.CID]bool // linked jobs that are not to be followed, or no longer
	end     error                 // what Run returns when no version is left

	mu       sync.Mutex
	versions []*version // newest first; only Run changes the list and the states
	view     api.ServiceView
	changed  lifetime.Broadcast
}

// version is one job of a service.
type version struct {
	job      protocol.CID
	manifest *protocol.Manifest
	state    protocol.JobState
	workers  map[peer.ID]*worker
}

// successor returns the job that is replacing this one or has replaced it, or the zero CID.
func (v *version) successor() protocol.CID {
	if v.state.Service == nil {
		return ""
	}
	return v.state.Service.Successor
}

// links returns the jobs that may be other versions.
func (v *version) links() (jobs []protocol.CID) {
	if next := v.successor(); next.Defined() {
		jobs = append(jobs, next)
	}
	return append(jobs, v.manifest.Service.Replaces...)
}

func newWatch(wr *Watcher, first *version) *Watch {
	w := &Watch{watcher: wr, wake: make(chan struct{}, 1), settled: map[protocol.CID]bool{}, versions: []*version{first}}
	w.pool = sshclient.NewPool(w.enter)
	w.pool.NoWait = true
	w.demand.balancer = rand.Uint64()
	w.demand.wake = make(chan struct{}, 1)
	w.update(func() {})
	return w
}

// View returns what is known now, and a channel that is closed when that changes. The caller must not modify the
// view. The replicas of a node that does not answer are service.Unreachable, and later unready.
func (w *Watch) View() (api.ServiceView, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.view, w.changed.Next()
}

// Self returns the node that watches.
func (w *Watch) Self() peer.ID { return w.watcher.Finder.Cluster.ID() }

// Run keeps the view current until ctx is canceled, and then closes all connections. It returns api.ErrEnded when
// all versions have ended and their replicas have drained, or api.ErrNoAccess if the last was replaced by one that
// is not shared with this node.
func (w *Watch) Run(ctx context.Context) error {
	defer w.pool.Close()
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() { w.reportDemand(ctx) })
	for {
		w.followWorkers(ctx, &wg)
		w.prune()
		if len(w.versions) == 0 {
			return w.end
		}
		if !lifetime.Rest(ctx, w.refreshPause(), w.wake) {
			return ctx.Err()
		}
		w.refreshStates(ctx)
		w.followWorkers(ctx, &wg) // before the links, whose jobs may be slow to find
		w.followLinks(ctx)
	}
}

func (w *Watch) refreshPause() time.Duration {
	if view, _ := w.View(); len(view.Replicas) == 0 && w.demand.open.Load() > 0 {
		return eagerRefresh
	}
	return refreshEvery
}

// refreshStates asks for the states of the open versions. One that no node reports keeps its last state.
func (w *Watch) refreshStates(ctx context.Context) {
	for _, v := range w.versions {
		if v.state.State.Ended() {
			continue
		}
		if st, err := w.watcher.Finder.Jobs.Lookup(ctx, v.job); err == nil {
			w.update(func() { v.state = st })
		}
	}
}

// followLinks adds the trusted successors and predecessors of the known versions.
func (w *Watch) followLinks(ctx context.Context) {
	for todo := slices.Clone(w.versions); len(todo) > 0; todo = todo[1:] {
		for _, job := range todo[0].links() {
			if w.isDecided(job) {
				continue
			}
			if added := w.follow(ctx, todo[0], job); added != nil {
				todo = append(todo, added)
			}
		}
	}
}

// isDecided reports whether a linked job is a version, or will not become one.
func (w *Watch) isDecided(job protocol.CID) bool {
	return w.settled[job] || slices.ContainsFunc(w.versions, func(v *version) bool { return v.job == job })
}

// follow adds and returns a job that a version links to. It returns nil if it has rejected the job, or leaves it
// for a later attempt.
func (w *Watch) follow(ctx context.Context, from *version, job protocol.CID) *version {
	v, err := w.watcher.load(ctx, job)
	if err != nil {
		w.settled[job] = errors.Is(err, api.ErrUnknownJob) && !client.MayReturn(err)
		return nil
	}
	roster := w.watcher.Finder.Cluster
	if removed, _ := roster.Revoked(from.manifest.Submitter); removed { // only a certificate shows an admin
		w.watcher.Finder.FetchCertificate(ctx, v.manifest.Submitter, v.state.Stewards)
	}

	isSuccessor := rights.Replaces(roster, v.manifest, from.job, from.manifest)
	isPredecessor := rights.Replaces(roster, from.manifest, job, v.manifest) && !v.state.State.Ended()
	if (isSuccessor || isPredecessor) && w.watcher.mayConnect(v) {
		at := 0
		if isPredecessor {
			at = len(w.versions)
		}
		w.update(func() { w.versions = slices.Insert(w.versions, at, v) })
		return v
	}

	// The coordinators may have learned before this node of the removal that allows a takeover.
	isUnderWay := job == from.successor() && !from.state.State.Ended()
	w.settled[job] = isSuccessor || !isUnderWay
	if isSuccessor {
		w.end = w.watcher.Finder.NotShared(job)
	}
	return nil
}

// prune drops the versions that have ended and have no replicas left, once their successors are decided.
func (w *Watch) prune() {
	w.update(func() {
		for _, v := range slices.Clone(w.versions) {
			next := v.successor()
			awaitsSuccessor := next.Defined() && !w.isDecided(next)
			if !v.state.State.Ended() || len(v.workers) > 0 || awaitsSuccessor {
				continue
			}
			w.versions = slices.DeleteFunc(w.versions, func(other *version) bool { return other == v })
			w.settled[v.job] = true
			if deniedSuccessor := next.Defined() && errors.Is(w.end, api.ErrNoAccess); !deniedSuccessor {
				w.end = ended(v)
			}
		}
	})
	maps.DeleteFunc(w.settled, func(job protocol.CID, _ bool) bool {
		return !slices.ContainsFunc(w.versions, func(v *version) bool { return slices.Contains(v.links(), job) })
	})
}

func ended(v *version) error {
	why := cmp.Or(v.state.Error, "meshnode job status shows how")
	return cause.Reword(api.ErrEnded, fmt.Sprintf("job %s has ended: %s", v.job, why))
}

// update calls change with w.mu held, and publishes the view if it differs.
func (w *Watch) update(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
	view := w.view
	if at := slices.IndexFunc(w.versions, func(v *version) bool { return !v.state.State.Ended() }); at >= 0 {
		view = headOf(w.versions[at])
	} else if !view.Job.Defined() {
		view = headOf(w.versions[0])
	}
	view.Replicas = []api.Replica{}
	for _, v := range w.versions {
		for _, node := range slices.Sorted(maps.Keys(v.workers)) {
			view.Replicas = append(view.Replicas, v.workers[node].replicas...)
		}
	}
	if !reflect.DeepEqual(view, w.view) {
		w.view = view
		w.changed.Notify()
	}
}

// headOf returns a view without replicas.
func headOf(v *version) api.ServiceView {
	m := v.manifest
	return api.ServiceView{
		Job: v.job, Name: m.Name, Port: m.Access.Port,
		Check: m.Service.Ready, Sticky: m.Service.Sticky, Waiting: v.state.Waiting,
	}
}
