package call

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

// Job is what Func.Submit or Func.SubmitAll has made. It is an ordinary job, which "meshnode job" shows too.
type Job[Out any] struct {
	ID string // store it to find the job again with Func.Job or Func.JobAll

	host Host
	name string
	all  itemsDecoder[Out] // nil for a job of one call
}

// Job returns the job with an ID, which any node may have submitted with any version of the function. The job's methods
// fail with api.ErrInput if the ID is malformed, and with api.ErrUnknownJob if the mesh has no such call. If nodes that may
// have it are out of reach, Wait waits for them, and the error of the other methods is api.ErrUnreachable too. All but Wait
// also work on a job of SubmitAll.
func (f *Func[In, Out]) Job(n Host, id string) *Job[Out] {
	return &Job[Out]{ID: id, host: n, name: f.name}
}

// JobAll is like Job for a job of SubmitAll.
func (f *Func[In, Out]) JobAll(n Host, id string) *Job[[]Out] {
	return &Job[[]Out]{ID: id, host: n, name: f.name, all: recordsOf[Out]{}}
}

// find reads the job's manifest. During an outage, it waits only if told to.
func (j *Job[Out]) find(ctx context.Context, wait bool) (*core.Node, *durable.Job, error) {
	if j.host == nil {
		return nil, nil, errNoHost
	}
	text, _, _ := strings.Cut(j.ID, "/") // see ID
	id, err := protocol.ParseCID(text)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %.100q is not the ID of a job", api.ErrInput, j.ID)
	}

	c := core.Of(j.host)
	found, err := c.Durable.Find(ctx, id, wait)
	if base := durable.BaseName(j.name); err == nil && (found == nil || durable.BaseName(found.Manifest.Func()) != base) {
		err = fmt.Errorf("%w: %s is not a call of %s", api.ErrUnknownJob, j.ID, base)
	}
	return c, found, markOutage(err)
}

// findWhole is find for an operation that would affect more than the one item which an ID may name.
func (j *Job[Out]) findWhole(ctx context.Context) (*core.Node, *durable.Job, error) {
	if job, _, isItem := strings.Cut(j.ID, "/"); isItem {
		return nil, nil, fmt.Errorf("%w: %.100q is the ID of one item; for all items of its job, use %.100q", api.ErrInput, j.ID, job)
	}
	return j.find(ctx, false)
}

// markOutage adds api.ErrUnreachable to the error for a job that is unknown only to the nodes within reach.
func markOutage(err error) error {
	if errors.Is(err, cause.ErrCutOff) || client.IsInconclusive(err) {
		return cause.Mark(err, api.ErrUnreachable)
	}
	return err
}

// Wait returns the call's value once three nodes have it. It outlasts an outage, and canceling ctx does not cancel the
// job. If the function has failed for the last time, the error is an *Error. Wait also fails with ErrCanceled, and with
// api.ErrJobFailed if the job has expired or keeps crashing its nodes.
//
// No other value replaces the one that Wait returns. If nodes that were out of contact have each finished the call, with
// different values, Wait fails with a *ConflictError from their meeting until Choose is called.
//
// For a job of SubmitAll, Wait returns the values in the order of the items. If some have failed, it returns Errors along
// with the other values.
//
// Inside a function, Wait lends the slot.
func (j *Job[Out]) Wait(ctx context.Context) (none Out, _ error) {
	defer scope.Lend(ctx)()
	c, found, err := j.find(ctx, true)
	switch {
	case err != nil:
		return none, err
	case found.IsMap() && j.all == nil:
		return none, fmt.Errorf("%w: job %s has many items; find it with JobAll", api.ErrInput, j.ID)
	case !found.IsMap() && j.all != nil:
		return none, fmt.Errorf("%w: job %s has one item; find it with Job", api.ErrInput, j.ID)
	}

	st, err := c.Jobs.Wait(ctx, found.ID, nil)
	if err != nil {
		return none, err
	}
	if st.State == protocol.StateCancelled {
		return none, cause.WithDetail(ErrCanceled, "job "+j.ID)
	}
	if len(st.Conflict) > 0 {
		return none, &ConflictError{Job: st.Job, Nodes: conflictNames(c, st)}
	}
	if j.all == nil {
		if failed := c.Maps.FailedCall(ctx, st); failed != nil {
			return none, cause.Reword(failed, fmt.Sprintf("%s failed on node %s: %s", st.Name, c.Mesh.NameOf(failed.Node), failed.Text))
		}
	}

	result, err := c.Durable.Result(ctx, st)
	if err != nil {
		return none, err
	}
	if j.all != nil {
		return j.all.decode(st, result)
	}
	return decodeValue[Out](st, result)
}

func decodeValue[Out any](st api.JobStatus, encoded []byte) (Out, error) {
	out, err := value.Unmarshal[Out](value.Exact, encoded)
	if err != nil {
		return out, fmt.Errorf("the result of %s is %w; wait for it with the version that made it", st.Name, err)
	}
	return out, nil
}

// Cancel ends the job without a value, and cancels the context of its function. It fails with api.ErrEnded if the job has
// ended.
func (j *Job[Out]) Cancel(ctx context.Context) error {
	c, found, err := j.findWhole(ctx)
	if err != nil {
		return err
	}
	return markOutage(c.Jobs.Cancel(ctx, found.ID))
}

// Choose settles a conflict in favor of the value of a node, which is one of ConflictError.Nodes. It fails with
// api.ErrInput if the job has no conflict, or no value from that node.
func (j *Job[Out]) Choose(ctx context.Context, node string) error {
	c, found, err := j.findWhole(ctx)
	if err != nil {
		return err
	}
	st, err := c.Jobs.Status(ctx, found.ID)
	if err != nil {
		return markOutage(err)
	}

	names := conflictNames(c, st)
	at := slices.Index(names, node)
	switch {
	case len(names) == 0:
		return fmt.Errorf("%w: job %s has no conflict to settle", api.ErrInput, j.ID)
	case at < 0:
		return fmt.Errorf("%w: job %s has values from the nodes %q, and none from %q", api.ErrInput, j.ID, names, node)
	}
	return markOutage(c.Jobs.Choose(ctx, found.ID, st.Conflict[at].Root))
}

// conflictNames returns a different name for each success in a conflict. One whose node shares its name gets its root too.
func conflictNames(c *core.Node, st api.JobStatus) (names []string) {
	for i, s := range st.Conflict {
		name := c.Mesh.NameOf(s.Node)
		sharesName := func(other protocol.Success) bool { return other != st.Conflict[i] && c.Mesh.NameOf(other.Node) == name }
		if slices.ContainsFunc(st.Conflict, sharesName) {
			name += "/" + s.Root.String()
		}
		names = append(names, name)
	}
	return names
}

// Retry submits a job that has failed or was canceled once more, and returns the new job. That has the same item and
// options but no delay, runs the version of the function from which j came, and takes over the key. Of a job of SubmitAll, it
// runs the items that have no value, and its result has all values. Retry fails with api.ErrNotFinished for a job that is
// open, and with api.ErrEnded if nothing has failed.
//
// A second Retry of j returns the same new job, on any node. It fails with api.ErrInput if that job has another version, or
// has passed on the key by then.
func (j *Job[Out]) Retry(ctx context.Context) (*Job[Out], error) {
	c, found, err := j.findWhole(ctx)
	if err != nil {
		return nil, err
	}
	retried, err := c.Durable.Retry(ctx, found, j.name)
	if err != nil {
		return nil, fmt.Errorf("retrying %s: %w", j.name, markOutage(err))
	}
	return &Job[Out]{ID: retried.Job.String(), host: j.host, name: j.name, all: j.all}, nil
}

// Progress says how far a job has come.
type Progress struct {
	State   protocol.State `json:"state"`   // pending, running, provisional, final, failed or cancelled
	Waiting string         `json:"waiting"` // why the function is not running, if that is known
	// Done and Total are the function's latest Report, while it runs. For a job of SubmitAll, they count the items.
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
}

// Progress returns the job's state without waiting for it.
func (j *Job[Out]) Progress(ctx context.Context) (Progress, error) {
	c, found, err := j.find(ctx, false)
	if err != nil {
		return Progress{}, err
	}
	st, err := c.Jobs.State(ctx, found.ID)
	p := Progress{State: st.State, Waiting: st.Waiting, Done: st.Progress.Done, Total: st.Progress.Total}
	if found.IsMap() {
		p.Done = int64(st.ItemsDone)
		p.Total = int64(st.Items)
	}
	return p, markOutage(err)
}
