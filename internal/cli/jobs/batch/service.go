package batch

import (
	"context"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// followService prints the output of a service's replicas, and of its updates, until the last has ended.
func followService(ctx context.Context, c *localapi.Client, id protocol.CID, stdout, stderr io.Writer) error {
	for {
		st, err := followVersion(ctx, c, id, stdout, stderr)
		switch {
		case ctx.Err() != nil:
			return cause.WithHint(context.Cause(ctx), fmt.Sprintf("the service continues in the mesh\n"+
				"reach it with: meshnode forward %[1]s\nend it with: meshnode job cancel %[1]s", id))
		case err != nil:
			return cause.WithHint(err, "the service is not affected; see it with: meshnode job status "+id.String())
		case !render.WasReplaced(st):
			return submit.EndReport(ctx, c, id, advice.JobError(st), stderr)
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
		func(ctx context.Context) { _ = c.Output(ctx, id, printLive) }, // Wait reports a lasting failure
		func(ctx context.Context) { enter.NoteWaiting(ctx, c, id, w.note) })()
	st, err := c.Wait(ctx, id, nil)
	st.Error = w.names.Replace(st.Error)
	return st, err
}
