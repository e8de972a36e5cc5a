package each

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// lostAfter is how long a node may be unable to run its command. --onall does not wait for a node to return.
const lostAfter = 3 * time.Second

// executeAsJob runs a command of --onall as a job on one node, because only a job can carry an image. Like any other
// command of --onall, it starts at most once.
func (b *broadcast) executeAsJob(ctx context.Context, n api.Peer, j *plan.Job) (execution, error) {
	r := b.runner
	only := &selection{nodes: []api.Peer{n}, region: b.selection.region, grace: lostAfter}
	spec := r.spec([]*plan.Job{j})
	spec.Require = only.restrict(spec.Require)
	spec.Policy.Once = true
	job, err := r.client.Submit(ctx, spec, nil)
	if errors.Is(err, api.ErrNoCapableNode) {
		return execution{}, &localapi.WorkerError{Text: r.names.Replace(err.Error())}
	} else if err != nil {
		return execution{}, err
	}

	following, lost := context.WithCancelCause(ctx)
	defer lost(nil)
	defer lifetime.Start(following, func(ctx context.Context) {
		if only.watch(ctx, r.client.Peers, io.Discard) != nil {
			lost(&localapi.WorkerError{NodeLost: true})
		}
	})()
	var done *api.TaskDone
	st, err := r.client.Follow(following, job, stageName, func(d api.TaskDone) error {
		done = &d
		return nil
	})
	switch {
	case err != nil:
		return execution{}, errors.Join(cmp.Or(context.Cause(following), err), r.cancel(ctx, job))
	case done == nil:
		return execution{}, &localapi.WorkerError{Text: r.names.Replace(cmp.Or(st.Error, "its job "+render.JobPredicate(st)))}
	}
	return execution{*done, result.Inputs(r.client, job).Command(ctx, 0)}, nil
}
