package advice

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// Submit adds a hint to the error for a job that was not accepted.
func Submit(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return cause.WithHint(err, "the job was not confirmed, and the node tries to cancel it; some tasks may have run, "+
			"so check before you run it again: meshnode job ls")
	case errors.Is(err, api.ErrNoCapableNode):
		return cause.WithHint(err, NoCapableNode(protocol.LacksOf(err)))
	}
	return err
}

// JobError returns the error of a failed or cancelled job, and nil for any other.
func JobError(st api.JobStatus) error {
	if st.IsWithheld() {
		return render.WithheldError(st)
	}
	what := render.Subject(st)
	switch st.State {
	case protocol.StateFailed:
		err := fmt.Errorf("%s failed\n%s", what, st.Error)
		if st.Cause == protocol.CauseDependency {
			return cause.WithHint(err, "retry the dependency, and then this job with: meshnode job retry "+st.Job.String()+" --after NEW")
		}
		if st.RunUntil != nil && st.Finished != nil && !st.Finished.Before(*st.RunUntil) {
			return cause.WithHint(err, "submit it again with a longer --expire (default 24h)")
		}
		return cause.WithHint(err, "read every task's log with: meshnode job logs "+st.Job.String())
	case protocol.StateCancelled:
		err := fmt.Errorf("%s was cancelled", what)
		if st.Kind().Traits().FiniteScripts() {
			return cause.WithHint(err, "run it again, from its checkpoint if it has one: meshnode job retry "+st.Job.String())
		}
		return cause.WithHint(err, "run it again to get a result")
	}
	return nil
}

// CommandsError returns an error if any command or item of the job has failed.
func CommandsError(st api.JobStatus) error {
	if st.CommandsFailed == 0 {
		return nil
	}
	total := cmp.Or(st.Items, st.Parts)
	return cause.WithHint(fmt.Errorf("%d of %s failed", st.CommandsFailed, quantity.Count(total, render.FailureUnit(st))),
		"see the failures with: meshnode job logs "+st.Job.String())
}

// IsDisconnected reports whether err means that the connection to the node is lost.
func IsDisconnected(err error) bool {
	return errors.As(err, new(*localapi.NotRunningError)) || errors.Is(err, localapi.ErrGone) || errors.Is(err, route.ErrStopping)
}

// Disconnected adds a hint to the error for a lost submitting node. Other nodes continue the job and
// can return its result. The argument flags is appended to "job result", and more is optional
// further advice.
func Disconnected(err error, job protocol.CID, flags, more string) error {
	hint := fmt.Sprintf("the job continues on the other nodes, or when this one restarts if it was alone; "+
		"on any other node, run: meshnode job wait %s; meshnode job result %s%s", job, job, flags)
	if more != "" {
		hint += "\n" + more
	}
	return cause.WithRemoteHint(err, hint)
}
