// Package service supervises the replicas that run on a worker: it checks them, tells balancers their states,
// and lets their open requests finish before they are stopped.
//
// Package scheduler decides which replicas run. Package control passes requests and updates to the coordinators,
// and package watch is the side of a balancer. All methods are safe for concurrent use.
package service

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

// Host holds the replicas on one node.
type Host struct {
	// Connections counts the open connections to a task's ports. It must be set before any Run.Started.
	Connections func(job protocol.CID, k protocol.Key) int
	// Sent counts the bytes that a task has sent to the clients of its port, and the answers that it has begun.
	// It must be set likewise.
	Sent func(job protocol.CID, k protocol.Key) (bytes, answers int64)

	mu      sync.Mutex
	runs    map[runKey]*Run
	changed lifetime.Broadcast
}

// Unreachable is the state, in a balancer's view only, of a replica that took requests until its node recently fell
// silent. It takes none now, but may return with its sessions.
const Unreachable protocol.ReplicaState = "unreachable"

type runKey struct {
	job  protocol.CID
	task protocol.Key
}

// Add registers a replica that is about to start. The caller must call its Supervise method.
func (h *Host) Add(job protocol.CID, m *protocol.Manifest, k protocol.Key) *Run {
	r := &Run{
		host: h, key: runKey{job, k}, spec: m.Service, state: protocol.ReplicaStarting,
		started: make(chan script, 1), stop: make(chan struct{}, 1),
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.runs == nil {
		h.runs = map[runKey]*Run{}
	}
	h.runs[r.key] = r
	h.changed.Notify()
	return r
}

func (h *Host) remove(r *Run) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.runs[r.key] == r { // the task may have started again
		delete(h.runs, r.key)
		h.changed.Notify()
	}
}

// setState changes the state of a replica, and returns the previous one.
func (h *Host) setState(r *Run, state protocol.ReplicaState) (previous protocol.ReplicaState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	previous = r.state
	if state != previous {
		r.state = state
		h.changed.Notify()
	}
	return previous
}

// Find returns the run of a replica that has been added, or nil.
func (h *Host) Find(job protocol.CID, k protocol.Key) *Run {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.runs[runKey{job, k}]
}

// Serve is the handler of ReplicasCall. Every member may see a job's status, so it checks no right.
func (h *Host) Serve(ctx context.Context, _ peer.ID, q *ReplicasRequest) (*ReplicasResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	for {
		changed := h.changed.Next()
		replicas := h.replicasOf(q.Job)
		if !q.Detailed {
			for i, r := range replicas {
				replicas[i].State = r.State.Coarse()
			}
		}
		if !q.Wait || !slices.Equal(replicas, q.Known) || !lifetime.Await(ctx, changed) {
			return &ReplicasResponse{Replicas: replicas}, nil
		}
	}
}

func (h *Host) replicasOf(job protocol.CID) (out []protocol.Replica) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, r := range h.runs {
		if key.job == job {
			out = append(out, protocol.Replica{Index: key.task.Index, State: r.state})
		}
	}
	slices.SortFunc(out, func(a, b protocol.Replica) int { return a.Index - b.Index })
	return out
}
