package lite

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

// Func is a Go function that runs as a task; see [MapFunc] and [api.Func].
type Func = api.Func

// MapFunc converts a typed function to a Func that Map can call. In a job, the Func reads one JSON item from each line
// of its input, and writes one JSON value per line.
func MapFunc[In, Out any](f func(ctx context.Context, in In) (Out, error)) Func {
	return Func(mapfunc.Adapt(f))
}

// Map calls a registered function with each item, on all nodes that have it, and returns the values in the order of the
// items. The function must be made by MapFunc from the same types. Canceling ctx cancels the calls.
//
// Map fails with api.ErrNoCapableNode, and with api.ErrJobFailed if the function fails. In that case the error is an
// *api.ItemError if the item is known.
func Map[In, Out any](ctx context.Context, n *Node, name string, items []In) ([]Out, error) {
	return mapfunc.Map[In, Out](ctx, n.core.Maps, name, items, mapfunc.Released(api.MapOptions{}))
}

// Getenv returns a variable of the job whose Func received ctx, or "" if it is not set.
func Getenv(ctx context.Context, name string) string { return task.Getenv(ctx, name) }

// Submit hands a job to the mesh. When it returns, the job no longer needs this node, unless the spec says that it is
// attached. Other nodes may run its commands, but Submit refuses WebAssembly modules and Parquet inputs. It fails with
// api.ErrInput, api.ErrNoCapableNode and api.ErrOldMembers.
func (n *Node) Submit(ctx context.Context, spec api.JobSpec) (job protocol.CID, err error) {
	return n.core.Submit.Submit(ctx, spec, nil)
}

// JobStatus returns the progress of a job, or why it waits. It fails with api.ErrUnknownJob.
func (n *Node) JobStatus(ctx context.Context, job protocol.CID) (api.JobStatus, error) {
	return n.core.Jobs.Status(ctx, job)
}

// Wait returns when a job has ended, however it has. It outlasts an outage, and fails with api.ErrUnknownJob.
func (n *Node) Wait(ctx context.Context, job protocol.CID) (api.JobStatus, error) {
	return n.core.Jobs.Wait(ctx, job, nil)
}

// Result writes a job's result to w. Provisional reports that the result does not have all its copies yet. Result fails
// with api.ErrUnknownJob, api.ErrNotFinished, api.ErrJobFailed and api.ErrNotFound.
func (n *Node) Result(ctx context.Context, job protocol.CID, w io.Writer) (provisional bool, err error) {
	return n.core.Jobs.Result(ctx, job, w)
}

// Cancel ends a job without a result. It fails with api.ErrUnknownJob and api.ErrEnded.
func (n *Node) Cancel(ctx context.Context, job protocol.CID) error {
	return n.core.Jobs.Cancel(ctx, job)
}
