package batch

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// checkServices refuses a service before its files are stored, if the local node has no services.
func checkServices(ctx context.Context, c *localapi.Client, s Submission) error {
	if s.Spec.Service.IsZero() {
		return nil
	}
	has, err := c.Has(ctx, route.Forward.Route)
	if err == nil && !has {
		return fmt.Errorf("%w, and does not support --replicas", route.ErrOldNode)
	}
	return err
}

// linkVersions makes an update replace the service that has its name. It warns if that was probably forgotten.
func linkVersions(ctx context.Context, c *localapi.Client, spec *api.JobSpec, update bool, stderr io.Writer) error {
	if spec.Service.IsZero() {
		return nil
	}
	finding, cancel := context.WithCancel(ctx)
	defer cancel()
	running, err := c.FindTask(finding, api.TaskRef{Job: spec.Name}, func(api.JobStatus) { cancel() }) // only an ordinary job makes it wait
	isOrdinary := err == nil || finding.Err() != nil || errors.Is(err, api.ErrUnknownTask)
	isAbsent := errors.Is(err, api.ErrUnknownJob) || errors.Is(err, api.ErrEnded)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case running.Service && update:
		spec.Name = running.Name // the user may have written MEMBER/NAME
		spec.Service.Replaces = []protocol.CID{running.Job}
		describeUpdate(ctx, c, running.Job, stderr)
	case running.Service:
		fmt.Fprintf(stderr, "meshnode: warning: a service named %q is already running, and stays; --update would replace it\n", spec.Name)
	case !update:
	case isOrdinary || isAbsent:
		return clierr.WithHint(fmt.Errorf("--update: this node has no running service named %q", spec.Name),
			"give its name with --name, or leave out --update to start a new one")
	default:
		return fmt.Errorf("--update: %w", err)
	}
	return nil
}

// describeUpdate says which versions serve during an update. The newest may be an update that never got ready.
func describeUpdate(ctx context.Context, c *localapi.Client, newest protocol.CID, stderr io.Writer) {
	versions := []protocol.CID{newest}
	for i := 0; i < len(versions); i++ {
		st, err := c.JobStatus(ctx, versions[i])
		if err != nil || st.Service == nil || st.State.Ended() {
			continue
		}
		if i == 0 { // it lists all earlier versions
			versions = append(versions, st.Service.Replaces...)
		}
		if st.Service.Ready > 0 {
			fmt.Fprintf(stderr, "meshnode: job %s keeps serving until the new replicas are ready\n", st.Job)
		} else {
			fmt.Fprintf(stderr, "meshnode: job %s has no ready replica, and ends when the new ones are ready\n", st.Job)
		}
	}
}

// followService prints the output of a service's replicas, and of its updates, until the last has ended.
func followService(ctx context.Context, c *localapi.Client, id protocol.CID, stdout, stderr io.Writer) error {
	for {
		st, err := followVersion(ctx, c, id, stdout, stderr)
		switch {
		case ctx.Err() != nil:
			return clierr.WithHint(context.Cause(ctx), fmt.Sprintf("the service continues in the mesh\n"+
				"reach it with: meshnode forward %[1]s\nend it with: meshnode job cancel %[1]s", id))
		case err != nil:
			return clierr.WithHint(err, "the service is not affected; see it with: meshnode job status "+id.String())
		case !render.WasReplaced(st):
			return advice.JobError(st)
		}
		fmt.Fprintf(stderr, "meshnode: job %s was replaced by job %s, whose output follows\n", id, st.Service.Successor)
		id = st.Service.Successor
	}
}

// followVersion returns when one job of a service has ended.
func followVersion(ctx context.Context, c *localapi.Client, id protocol.CID, stdout, stderr io.Writer) (api.JobStatus, error) {
	w := &waiter{names: render.FetchNames(ctx, c), stdout: stdout, stderr: &importWatcher{Writer: stderr}, live: map[int]*console{}}
	for i := range (protocol.Service{Max: protocol.MaxReplicas}).Tasks() {
		w.indexes = append(w.indexes, i)
	}
	printLive := func(chunk api.OutputChunk) error {
		if chunk.Index < 0 || chunk.Index >= len(w.indexes) {
			return nil
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.console(chunk.Index).live(chunk)
	}
	defer lifetime.Start(ctx,
		func(ctx context.Context) { _, _ = route.Output.Call(ctx, c, id, printLive) }, // Wait reports a lasting failure
		func(ctx context.Context) { enter.NoteWaiting(ctx, c, id, w.note) })()
	st, err := c.Wait(ctx, id, nil)
	st.Error = w.names.Replace(st.Error)
	return st, err
}
