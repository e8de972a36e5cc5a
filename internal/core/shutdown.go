package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
)

const (
	// shutdownPoll is how often Shutdown looks at the work that is left.
	shutdownPoll = 20 * time.Millisecond
	// handoverTimeout bounds the part of Shutdown that depends on other nodes.
	handoverTimeout = 10 * time.Second
)

// Shutdown implements node.Node.Shutdown.
//
// The node goes on as a coordinator until its own work has finished, because that work may need one for its subtasks, and
// the node may be the only one. Only then does it hand over, as the daemon does when it stops.
func (n *Node) Shutdown(ctx context.Context) error {
	if host := HostOf(ctx); host != nil && Of(host) == n {
		return fmt.Errorf("%w: Shutdown would wait for the function that calls it; use another goroutine and context", api.ErrInput)
	}
	select {
	case <-n.Mesh.Ready():
	default: // it has no work yet, and may never have run
		return n.Close()
	}

	if !n.awaitShutdownTurn(ctx) {
		return errors.Join(fmt.Errorf("the node has stopped before an earlier Shutdown had finished: %w", ctx.Err()), n.Close())
	}
	defer func() { <-n.shutdownTurn }()
	if n.Group.Err() != nil {
		return n.Close()
	}

	err := n.finishWork(ctx)
	if hasSuccessor := len(n.Cluster.Others(n.Cluster.Storing())) > 0; err == nil && hasSuccessor {
		o := api.DrainOptions{Now: true, Force: true, Stay: true, Last: true, Timeout: handoverTimeout}
		if _, err := n.Drainer.Drain(ctx, o, nil); err != nil { // its data stays in its directory
			n.Config.Logger.Info("stopping without a handover", "error", err)
		}
	}
	return errors.Join(err, n.Close())
}

// awaitShutdownTurn waits for any other Shutdown, whose handover a second one would cut short. It reports false if ctx ends first.
func (n *Node) awaitShutdownTurn(ctx context.Context) bool {
	select {
	case n.shutdownTurn <- struct{}{}:
		return true
	default: // an idle node stops cleanly even if ctx has ended
	}
	select {
	case n.shutdownTurn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// finishWork makes the worker take nothing new, and waits until its tasks and calls have ended, or the node has stopped.
func (n *Node) finishWork(ctx context.Context) error {
	if n.Engine.Drain(n.Group.Context(), false) != nil {
		return nil
	}
	for running := n.unfinishedWork(); running > 0; running = n.unfinishedWork() {
		if !lifetime.Sleep(ctx, shutdownPoll) {
			return fmt.Errorf("the node has stopped before %s had finished: %w", quantity.Count(running, "task"), ctx.Err())
		}
	}
	return nil
}

// unfinishedWork counts the tasks whose ends the node has yet to report, and the running calls. It is 0 once the node has stopped.
func (n *Node) unfinishedWork() int {
	tasks, _, err := n.Engine.Backlog(n.Group.Context())
	if err != nil {
		return 0
	}
	return tasks + n.runningCalls()
}

// runningCalls counts the workers of pools and maps that cannot outlast the node.
func (n *Node) runningCalls() int {
	return n.Calls.Processes() + n.Engine.RunningFuncs(n.Group.Context())
}
