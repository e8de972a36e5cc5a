package call

import (
	"bytes"
	"context"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

// Job is a call that Func.Submit has made. It is an ordinary job, which "meshnode job" shows too.
type Job[Out any] struct {
	ID string // store it to find the job again with Func.Job

	host Host
	name string
}

// Job returns the job with an ID, which any node may have submitted with any version of the function. The job's methods
// fail with api.ErrInput if the ID is malformed, and with api.ErrUnknownJob if the mesh has no such call.
func (f *Func[In, Out]) Job(n Host, id string) *Job[Out] {
	return &Job[Out]{ID: id, host: n, name: f.name}
}

// found is a job that is known to be a call of its function.
type found struct {
	core     *core.Node
	id       protocol.CID
	manifest *protocol.Manifest
	call     mapfunc.Durable
}

// find reads the job's manifest. During an outage, it waits only if told to.
func (j *Job[Out]) find(ctx context.Context, wait bool) (f found, err error) {
	if j.host == nil {
		return f, errNoHost
	}
	f.core = core.Of(j.host)
	if f.id, err = protocol.ParseCID(j.ID); err != nil {
		return f, fmt.Errorf("%w: %.100q is not the ID of a job", api.ErrInput, j.ID)
	}
	if f.manifest, err = f.core.Jobs.Manifest(ctx, f.id, wait); err != nil {
		return f, err
	}

	var isCall bool
	if steps := f.manifest.Stages[0].Steps; len(steps) == 1 && baseName(steps[0].Func) == baseName(j.name) {
		f.call, isCall = mapfunc.ParseDurable(steps[0].Args)
	}
	if !isCall {
		return f, fmt.Errorf("%w: %s is not a call of %s", api.ErrUnknownJob, j.ID, baseName(j.name))
	}
	return f, nil
}

// Wait returns the call's value once three nodes have it. It outlasts an outage, and canceling ctx does not cancel the
// job. If the function has failed for the last time, the error is an *Error. Wait also fails with ErrCanceled, and with
// api.ErrJobFailed if the job has expired or keeps crashing its nodes.
//
// Inside a function, Wait lends the slot.
func (j *Job[Out]) Wait(ctx context.Context) (none Out, _ error) {
	defer scope.Lend(ctx)()
	f, err := j.find(ctx, true)
	if err != nil {
		return none, err
	}
	st, err := f.core.Jobs.Wait(ctx, f.id, nil)
	if err != nil {
		return none, err
	}
	if st.State == protocol.StateCancelled {
		return none, cause.WithDetail(ErrCanceled, "job "+j.ID)
	}
	if failed := f.core.Maps.FailedCall(ctx, st); failed != nil {
		return none, cause.Reword(failed, fmt.Sprintf("%s failed on node %s: %s", st.Name, f.core.Mesh.NameOf(failed.Node), failed.Text))
	}

	result, err := f.read(ctx, st)
	if err != nil {
		return none, err
	}
	out, err := value.Unmarshal[Out](value.Exact, bytes.TrimSuffix(result, []byte("\n")))
	if err != nil {
		return none, fmt.Errorf("the result of %s is %w; wait for it with the version that made it", st.Name, err)
	}
	return out, nil
}

// read returns the encoded value of a job that has ended.
func (f found) read(ctx context.Context, st api.JobStatus) ([]byte, error) {
	if st.State == protocol.StateFinal {
		return f.core.Jobs.AwaitValue(ctx, st)
	}
	var result bytes.Buffer
	_, err := f.core.Jobs.Result(ctx, f.id, &result) // it says why there is none
	return result.Bytes(), err
}

// Cancel ends the job without a value, and cancels the context of its function. It fails with api.ErrEnded if the job has
// ended.
func (j *Job[Out]) Cancel(ctx context.Context) error {
	f, err := j.find(ctx, false)
	if err != nil {
		return err
	}
	return f.core.Jobs.Cancel(ctx, f.id)
}

// Retry submits a job that has failed or was canceled once more, and returns the new job. That has the same item and
// options but no delay, runs the version of the function from which j came, and takes over the key. Retry fails with
// api.ErrNotFinished for a job that is open, and with api.ErrEnded for one that has a value.
//
// With a key, a second Retry of j returns the same new job. It fails with api.ErrInput if another job has the key by then.
func (j *Job[Out]) Retry(ctx context.Context) (*Job[Out], error) {
	f, err := j.find(ctx, false)
	if err != nil {
		return nil, err
	}
	switch st, err := f.core.Jobs.State(ctx, f.id); {
	case err != nil:
		return nil, err
	case !st.State.Ended():
		return nil, fmt.Errorf("%w: it is %s, and only a job that has ended can be retried", api.ErrNotFinished, st.State)
	case st.State == protocol.StateFinal:
		return nil, fmt.Errorf("%w: it has a value, so there is nothing to retry", api.ErrEnded)
	}

	m := f.manifest
	if m.Record.Defined() {
		var item bytes.Buffer
		if err := f.core.Content.Cat(ctx, m.Record, &item); err != nil {
			return nil, fmt.Errorf("reading the item of job %s: %w", j.ID, err)
		}
		f.call.Item = item.Bytes()
	}
	s := settings{tries: m.Policy.Tries, priority: m.Policy.Priority, timeout: m.Limits.Timeout, require: m.Require}
	s.queue = protocol.ByPriority // so that it inherits no other priority
	return submit[Out](ctx, j.host, request{name: j.name, call: f.call, settings: s, retries: f.id})
}

// Progress says how far a job has come.
type Progress struct {
	State   protocol.State `json:"state"`   // pending, running, provisional, final, failed or cancelled
	Waiting string         `json:"waiting"` // why the function is not running, if that is known
	// Done and Total are the function's latest Report, while it runs.
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
}

// Progress returns the job's state without waiting for it.
func (j *Job[Out]) Progress(ctx context.Context) (Progress, error) {
	f, err := j.find(ctx, false)
	if err != nil {
		return Progress{}, err
	}
	st, err := f.core.Jobs.State(ctx, f.id)
	return Progress{State: st.State, Waiting: st.Waiting, Done: st.Progress.Done, Total: st.Progress.Total}, err
}
