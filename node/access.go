package node

import (
	"context"
	"io"
	"net"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/access/caller"
)

// Types for entering running scripts.
type (
	// TaskRef names a script to enter. See [api.TaskRef].
	TaskRef = api.TaskRef
	// RunningTask is a script that this member may enter. See [api.RunningTask].
	RunningTask = api.RunningTask
	// Session is a member's presence in a running task. See [api.Session].
	Session = api.Session
)

// Errors of entering running scripts.
var (
	// ErrNoAccess reports that the job is not shared with this member, or that its node has access turned off.
	ErrNoAccess = api.ErrNoAccess
	// ErrPortClosed reports that the task does not listen on a port.
	ErrPortClosed = api.ErrPortClosed
)

// AwaitTask waits until a script runs, in the job that ref names or in a retry of it. Until then, it
// passes the job's status to report, which may be nil. It fails with ErrUnknownJob, ErrUnknownTask,
// ErrEnded, ErrNoAccess and ErrInput. For a whole service it returns at once.
func (n *Node) AwaitTask(ctx context.Context, ref TaskRef, report func(JobStatus)) (RunningTask, error) {
	return asCaller(ctx, n, func(ctx context.Context, c *caller.Caller) (RunningTask, error) {
		return c.Finder.Find(ctx, ref, report)
	})
}

// OpenSSH is like AwaitTask, but returns a stream to the script's SSH server, which asks for no key. It survives
// an outage, and outlives ctx. OpenSSH fails with ErrUnknownJob, ErrUnknownTask, ErrEnded and ErrNoAccess.
func (n *Node) OpenSSH(ctx context.Context, ref TaskRef) (io.ReadWriteCloser, error) {
	return asCaller(ctx, n, func(ctx context.Context, c *caller.Caller) (io.ReadWriteCloser, error) {
		return c.Finder.Open(ctx, ref)
	})
}

// DialJob connects to a TCP port of a script, or to the job's port if that is 0. It waits until the script
// runs and listens there, and fails with ErrPortClosed if the deadline of ctx passes first. It also fails with
// ErrUnknownJob, ErrUnknownTask, ErrEnded and ErrNoAccess. The connection outlives ctx, and has CloseWrite.
//
// The connections to one task share an SSH connection. A job's name is looked up in every call, so its
// ID is faster. A connection to a service is balanced like those of ForwardService.
func (n *Node) DialJob(ctx context.Context, ref TaskRef, port int) (net.Conn, error) {
	return asCaller(ctx, n, func(ctx context.Context, c *caller.Caller) (net.Conn, error) {
		return c.Dialer.Dial(ctx, ref, port)
	})
}

// asCaller is like whileRunning, and passes on whose request ctx belongs to: the owner's, or a task's.
func asCaller[T any](ctx context.Context, n *Node, wait func(context.Context, *caller.Caller) (T, error)) (T, error) {
	return whileRunning(ctx, n, func(ctx context.Context) (result T, err error) {
		if n.features.access.Callers == nil {
			return result, lacks("entering scripts")
		}
		err = n.features.access.Callers.Do(ctx, func(ctx context.Context, c *caller.Caller) (err error) {
			result, err = wait(ctx, c)
			return err
		})
		return result, err
	})
}

// whileRunning calls wait with a context that also ends with the node, and then fails with ErrClosed.
func whileRunning[T any](ctx context.Context, n *Node, wait func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.core.Group.Context(), cancel)()
	result, err := wait(ctx)
	if err != nil && n.core.Group.Err() != nil {
		err = n.core.Group.Err()
	}
	return result, err
}
