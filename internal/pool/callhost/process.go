package callhost

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/net/mesh/view"
	"github.com/meshnode/meshnode/internal/pool/calls"
	"github.com/meshnode/meshnode/scheduler"
)

// A process is the single worker of a session with api.CallSpec.Process. Unlike a pool's call, its
// work cannot be repeated on another node, so a node must not give it up as quickly.

const (
	// processGrace is how long the node at the other end of a process's stream may be suspected. The
	// mesh closes the connection to a silent member after about the same time.
	processGrace = 5 * time.Second
	// gracePoll is how often the suspected node's state is checked.
	gracePoll = 100 * time.Millisecond
)

// Processes returns the number of processes that run on this node.
func (h *Host) Processes() int { return int(h.processes.Load()) }

// countProcess counts a process until ctx is canceled.
func (h *Host) countProcess(ctx context.Context) {
	h.processes.Add(1)
	context.AfterFunc(ctx, func() { h.processes.Add(-1) })
}

// whileAlive returns a child of ctx that is canceled when a member is gone. If isProcess then
// reports true, the member has processGrace to return. The caller must call the cancel function.
func (h *Host) whileAlive(ctx context.Context, id peer.ID, isProcess func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() { // exits when ctx is done
		defer cancel()
		for {
			alive, stop := h.cfg.Cluster.While(ctx, id)
			<-alive.Done()
			stop()
			if !isProcess() || !h.awaitReturn(ctx, id) {
				return
			}
		}
	}()
	return ctx, cancel
}

// awaitReturn reports whether a member is alive again within processGrace.
func (h *Host) awaitReturn(ctx context.Context, id peer.ID) bool {
	ctx, cancel := context.WithTimeout(ctx, processGrace)
	defer cancel()
	for lifetime.Sleep(ctx, gracePoll) {
		if slices.ContainsFunc(h.cfg.Cluster.Members(), func(m view.Member) bool { return m.ID == id && m.State == view.StateAlive }) {
			return true
		}
	}
	return false
}

// streamHost is the calls.Host of one incoming stream. It learns whether the worker is a process.
type streamHost struct {
	*Host
	process atomic.Bool
}

// Slot implements calls.Host.
func (s *streamHost) Slot(c scheduler.Caller, immediate bool) calls.Slot {
	s.process.Store(immediate)
	return s.Host.Slot(c, immediate)
}
