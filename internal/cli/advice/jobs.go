package advice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Submit adds a hint to the error for a job that was not accepted.
func Submit(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return clierr.WithHint(err, "the job was not accepted yet; run the command again")
	case errors.Is(err, node.ErrNoCapableNode):
		return clierr.WithHint(err, NoCapableNode(err.Error()))
	}
	return err
}

// NoCapableNode returns advice for an error text that explains why no node can run a job.
func NoCapableNode(text string) string {
	var hints []string
	for _, h := range [][2]string{
		{"exec", "native commands run on nodes started with --sandbox or --allow-exec; or use a .wasm or .go program"},
		{"no network access", "omit --network, or ask the owner of a node to start it with --sandbox-network"},
		{"function", "functions run on programs that register them"},
		{"the label", "a label must match in full, as given to meshnode start --label (label=zone does not match zone=attic); list the labels with: meshnode peer ls"},
		{"slots", "ask for less with --cpus or --require cpu=, or start a node with more --slots"},
		{"of memory", "ask for less with --memory or --require mem=, or start a node with more --task-memory"},
		{"GPU", "ask for less with --gpus or --gpu-memory; list the GPUs with: meshnode peer ls"},
		{"the resource", "ask for less with --resource, or start a node with --resource NAME=N"},
		{"the required nodes", "a node is named by its name or its full ID; list them with: meshnode peer ls"},
		{"the role work", "invite a node with the work role: meshnode invite --roles work,store"},
	} {
		if strings.Contains(text, h[0]) {
			hints = append(hints, h[1])
		}
	}
	if len(hints) > 1 && strings.Contains(text, "exec") {
		hints = hints[1:] // other nodes allow commands, and lack something else
	}
	if len(hints) == 0 {
		return "list the live nodes with: meshnode peer ls"
	}
	return strings.Join(hints, "; ")
}

// JobError returns the error of a failed or cancelled job, and nil for any other.
func JobError(st node.JobStatus) error {
	what := "job " + st.Job.String()
	if st.Name != "" {
		what += " (" + render.Printable(st.Name) + ")"
	}
	switch st.State {
	case protocol.StateFailed:
		if strings.HasPrefix(st.Error, scheduler.DependencyFailed) {
			return clierr.WithHint(fmt.Errorf("%s failed\n%s", what, st.Error), "retry the dependency, and then this job with: meshnode job retry "+st.Job.String()+" --after NEW")
		}
		if st.RunUntil != nil && st.Finished != nil && !st.Finished.Before(*st.RunUntil) {
			return clierr.WithHint(fmt.Errorf("%s failed\n%s", what, st.Error), "submit it again with a longer --expire (default 24h)")
		}
		return clierr.WithHint(fmt.Errorf("%s failed\n%s", what, st.Error), "read every task's log with: meshnode job logs "+st.Job.String())
	case protocol.StateCancelled:
		return clierr.WithHint(fmt.Errorf("%s was cancelled", what), "run it again to get a result")
	}
	return nil
}

// CommandsError returns an error if any command or item of the job has failed.
func CommandsError(st node.JobStatus) error {
	if st.CommandsFailed == 0 {
		return nil
	}
	total := cmp.Or(st.Items, st.Parts)
	return clierr.WithHint(fmt.Errorf("%d of %s failed", st.CommandsFailed, render.Count(total, render.FailureUnit(st))),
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
	hint := fmt.Sprintf("the job continues on the other nodes, or when this one restarts if it was alone; on any other node, run: meshnode job wait %s; meshnode job result %s%s", job, job, flags)
	if more != "" {
		hint += "\n" + more
	}
	return clierr.WithRemoteHint(err, hint)
}
