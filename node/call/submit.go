package call

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

// maxInline is the size up to which an item travels in its job's manifest. A larger one is the job's input.
const maxInline = 16 << 10

// Submit makes a job of one call, and returns when three nodes, or all live storing nodes if there are fewer, have it on
// their disks. The job then needs neither this program nor this node. It waits up to seven days for a node that has the
// function, and is kept for seven more.
//
// If a function submits a job without a Key, and is canceled before it has succeeded, the job is canceled too.
//
// Submit takes the options Tries, Priority, Key, After, Timeout and Require. It fails with api.ErrInput, and with
// api.ErrNoCapableNode if no member has the function. After any other error the job may exist; with a Key, it is safe to
// submit it again. Without one, the error names the job if it may have started, for example when ctx ends during the commit.
func (f *Func[In, Out]) Submit(ctx context.Context, n Host, item In, options ...Option) (*Job[Out], error) {
	s, err := settingsOf(n, forSubmit, options)
	if err != nil {
		return nil, err
	}
	encoded, err := value.Marshal(value.Exact, item)
	if err == nil && len(encoded) > protocol.MaxCall {
		err = mapfunc.TooLarge[In](len(encoded))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: calling %s: %w", api.ErrInput, f.name, err)
	}

	r := request{name: f.name, call: mapfunc.Durable{Item: encoded}, settings: s}
	if s.key != "" {
		r.call.Key = protocol.KeyedJobName(baseName(f.name), s.key).Key
	}
	return submit[Out](ctx, n, r)
}

// request is a call that is about to become a job.
type request struct {
	name     string
	call     mapfunc.Durable // with its Item, whatever the size
	settings settings
	retries  protocol.CID // the job whose key it takes over, if any
}

func submit[Out any](ctx context.Context, n Host, r request) (*Job[Out], error) {
	c := core.Of(n)
	id, err := r.submit(ctx, c)
	if id.Defined() && r.call.Key == "" { // the parent's next run could not find it; after an error, it may have started
		scope.AddChild(ctx, id, c.Maps.Adopt)
	}
	if err != nil {
		return nil, fmt.Errorf("calling %s: %w", r.name, err)
	}
	return &Job[Out]{ID: id.String(), host: n, name: r.name}, nil
}

func (r request) submit(ctx context.Context, c *core.Node) (protocol.CID, error) {
	if err := c.Group.Err(); err != nil {
		return "", err
	}
	spec := r.spec(c.Cluster.Clock.Now())
	stage := &spec.Stages[0]
	if item := r.call.Item; len(item) > maxInline {
		input, release, err := c.Content.Lend(ctx, bytes.NewReader(item))
		if err != nil {
			return "", err
		}
		defer release()
		r.call.Item = nil
		stage.Tasks = 0
		stage.Inputs = []string{input.String()}
		stage.Pieces = [][]api.Piece{{{0, int64(len(item))}}}
		spec.Record = input.String() // which is kept for a retry, unlike an input
	}
	stage.Steps = []api.ProgramSpec{{Kind: protocol.Func, Func: r.name, Args: r.call.Args()}}

	if r.call.Key == "" {
		return c.Submit.Submit(ctx, spec, nil)
	}
	return c.Submit.SubmitKeyed(ctx, spec, protocol.EntryName{Space: protocol.SpaceLocks, Key: r.call.Key}, r.retries)
}

// spec returns the job, without its program and its input.
func (r request) spec(now time.Time) api.JobSpec {
	s := r.settings
	spec := api.JobSpec{
		Name: r.name, Stages: []api.StageSpec{{Name: "call", Kind: protocol.MapStage, Tasks: 1}},
		Policy:  protocol.Policy{Tries: s.tries, Queue: s.queue, Priority: s.priority, WaitForNode: true},
		Require: s.require, Timeout: s.timeout, Expire: s.after + runFor, Keep: keepFor,
	}
	if level := protocol.FeatureCalls.Label(); !slices.Contains(s.require.Labels, level) {
		spec.Require.Labels = append(slices.Clip(s.require.Labels), level)
	}
	if s.after > 0 { // a manifest has whole seconds, and the call must not start early
		spec.Schedule.Begin = now.Add(s.after + time.Second - 1).Truncate(time.Second)
	}
	return spec
}
