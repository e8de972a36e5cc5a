package call

import (
	"context"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/protocol"
)

// Submit makes a job of one call, and returns when three nodes, or all live storing nodes if there are fewer, have it on
// their disks. The job then needs neither this program nor this node. It waits up to seven days for a node that has the
// function, and is kept for seven more.
//
// If a function submits a job without a Key, canceling the function's own job cancels that job too. Nothing else does: it
// outlasts a deploy, a timeout and a failure of the function.
//
// Submit takes the options Tries, Backoff, Priority, Key, After, Timeout and Require. It fails with api.ErrInput, with
// api.ErrNoCapableNode if no member has the function, and with api.ErrUnreachable if the node lacks the majority that it
// requires. After any error but the first two the job may exist; with a Key, it is safe to submit it again. Without one, the
// error names the job if it may have started, for example when ctx ends during the commit.
func (f *Func[In, Out]) Submit(ctx context.Context, n Host, item In, options ...Option) (*Job[Out], error) {
	s, err := settingsOf(n, forSubmit, options)
	if err != nil {
		return nil, err
	}
	encoded, err := encodeItem(item)
	if err != nil {
		return nil, fmt.Errorf("%w: calling %s: %w", api.ErrInput, f.name, err)
	}

	id, err := core.Of(n).Durable.Submit(ctx, f.name, encoded, s.Options)
	if err != nil {
		return nil, fmt.Errorf("calling %s: %w", f.name, err)
	}
	return f.Job(n, id.String()), nil
}

// SubmitAll is a durable Map: it makes one job with a call for each of 1 to 131,072 items. Either all items are accepted or
// none, and they cost far less than as many jobs. It takes the options of Submit, and fails as that does. A Key stands for
// the whole job, and the other options apply to each item.
//
// An item that fails permanently does not stop the others. Job.Wait then returns their values along with Errors, and Job.Retry
// calls the function only with the items that have no value.
func (f *Func[In, Out]) SubmitAll(ctx context.Context, n Host, items []In, options ...Option) (*Job[[]Out], error) {
	s, err := settingsOf(n, forSubmit, options)
	if err != nil {
		return nil, err
	}
	if len(items) == 0 || len(items) > durable.MaxItems {
		return nil, fmt.Errorf("%w: calling %s: SubmitAll takes 1 to %d items, not %d", api.ErrInput, f.name, durable.MaxItems, len(items))
	}
	var all durable.Items
	for i, item := range items {
		encoded, err := encodeItem(item)
		if err != nil {
			return nil, fmt.Errorf("%w: calling %s: item %d: %w", api.ErrInput, f.name, i, err)
		}
		all.Add(mapfunc.Entry{Data: encoded})
	}

	id, err := core.Of(n).Durable.SubmitAll(ctx, f.name, all, s.Options)
	if err != nil {
		return nil, fmt.Errorf("calling %s: %w", f.name, err)
	}
	return f.JobAll(n, id.String()), nil
}

func encodeItem[In any](item In) ([]byte, error) {
	encoded, err := value.Marshal(value.Exact, item)
	if err == nil && len(encoded) > protocol.MaxCall {
		err = mapfunc.TooLarge[In](len(encoded))
	}
	return encoded, err
}
