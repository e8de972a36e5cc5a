package watch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// silenceTimeout is how long a worker may take to answer, including service.Patience.
	silenceTimeout = 2 * time.Second
	// maxUnreachable is how long its replicas then count as service.Unreachable. It bounds the wait of sticky clients.
	maxUnreachable = 30 * time.Second
	// pollPause follows a failed request, and minPollPause any other.
	pollPause    = 250 * time.Millisecond
	minPollPause = 5 * time.Millisecond
)

// worker is a node that has replicas of a version, or should have. Watch.mu guards it.
type worker struct{ replicas []api.Replica }

// followWorkers starts to poll the nodes that the coordinators have named since the last call.
func (w *Watch) followWorkers(ctx context.Context, wg *sync.WaitGroup) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, v := range w.versions {
		for _, node := range v.state.Nodes {
			if v.workers[node] == nil && !v.state.State.Ended() && w.watcher.mayWork(node) {
				v.workers[node] = &worker{}
				wg.Go(func() { w.poll(ctx, v, node) })
			}
		}
	}
}

// poll keeps the replicas of one node current. It returns when the coordinators no longer name the node, and the
// node is silent or has no replicas. Coordinators give a silent node up within seconds, so a sticky service keeps
// it for maxUnreachable.
func (w *Watch) poll(ctx context.Context, v *version, node peer.ID) {
	finder := w.watcher.Finder
	name := finder.NodeName(node)
	q := service.ReplicasRequest{Job: v.job, Detailed: true}
	var answered time.Time
	for pause := time.Duration(0); lifetime.Sleep(ctx, pause); {
		a, err := rpc.Ask(ctx, finder.Cluster.Wire, node, service.ReplicasCall, &q, silenceTimeout)
		q.Wait = err == nil
		if err == nil {
			q.Known = a.Replicas
			answered = time.Now()
			pause = minPollPause
		} else {
			q.Known = silenced(q.Known, time.Since(answered))
			pause = pollPause
		}
		isGone := false
		w.update(func() {
			isNamed := slices.Contains(v.state.Nodes, node) && !v.state.State.Ended()
			mayHaveSessions := v.manifest.Service.Sticky && !v.state.State.Ended() && slices.ContainsFunc(q.Known, isUnreachable)
			reportsNone := err != nil || len(q.Known) == 0
			isGone = reportsNone && !isNamed && !mayHaveSessions
			if isGone {
				delete(v.workers, node)
			} else {
				v.workers[node].replicas = describe(v.job, node, name, q.Known)
			}
		})
		if isGone {
			lifetime.Signal(w.wake)
			return
		}
	}
}

func isUnreachable(r protocol.Replica) bool { return r.State == service.Unreachable }

// silenced returns the replicas of a node that has not answered for some time.
func silenced(replicas []protocol.Replica, silence time.Duration) []protocol.Replica {
	out := slices.Clone(replicas)
	for i, r := range out {
		hadStopped := r.State == protocol.ReplicaUnready || r.State == protocol.ReplicaDraining
		switch {
		case r.State == protocol.ReplicaStarting:
		case !hadStopped && silence < maxUnreachable:
			out[i].State = service.Unreachable
		default:
			out[i].State = protocol.ReplicaUnready
		}
	}
	return out
}
