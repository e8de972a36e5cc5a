package node

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/task"
)

// Types of maps.
type (
	// MapOptions configures MapWith. See [api.MapOptions].
	MapOptions = api.MapOptions
	// ItemError is the failure of one item of a map. It wraps ErrJobFailed. See [api.ItemError].
	ItemError = api.ItemError
	// ItemErrors lists the failed items of a partial map, in order. See [api.ItemErrors].
	ItemErrors = api.ItemErrors
)

// MapFunc converts a typed function to a Func that Map can call. In a job, the Func reads one JSON
// item from each line of its input, and writes one JSON value per line.
func MapFunc[In, Out any](f func(ctx context.Context, in In) (Out, error)) Func {
	return Func(mapfunc.Adapt(f))
}

// Map calls a registered function with each item, on all nodes that have it, and returns the values in
// the order of the items. The function must be made by MapFunc from the same types. Canceling ctx
// cancels the calls. A failing item is called three times. Values arrive unchanged or fail, as in package call.
//
// Map fails with ErrNoCapableNode, and with ErrJobFailed if the function fails. In that case the error
// is an *ItemError if the item is known.
//
// A Func that was written without MapFunc also works if it reads and writes JSON lines, but it runs in a job.
func Map[In, Out any](ctx context.Context, n *Node, name string, items []In) ([]Out, error) {
	return MapWith[In, Out](ctx, n, name, items, MapOptions{})
}

// MapWith is Map with options. If o.Partial is set and some items fail, it returns ItemErrors along
// with the values. With o.Partial, a failing item is called only once.
func MapWith[In, Out any](ctx context.Context, n *Node, name string, items []In, o MapOptions) ([]Out, error) {
	return mapfunc.Map[In, Out](ctx, n.core.Maps, name, items, mapfunc.Released(o))
}

// Getenv returns an environment variable of the task whose Func received ctx, or "" if it is not set.
// The variables are those in JobSpec.Env, and MESHNODE_JOB, MESHNODE_STAGE and MESHNODE_TASK. A stage
// with Apart also has MESHNODE_INPUT, MESHNODE_INPUT_START and MESHNODE_INPUT_LENGTH, which identify
// the file and the range that the task reads.
func Getenv(ctx context.Context, name string) string { return task.Getenv(ctx, name) }

// Invocation describes a task to its Func: its arguments, its index, and its side inputs.
// See [task.Invocation].
type Invocation = task.Invocation

// Of returns the invocation of the Func that received ctx, or nil outside a task.
func Of(ctx context.Context) *Invocation { return task.Of(ctx) }
