package batch

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// statusTimeout bounds each query for a job's status after an interrupt.
	statusTimeout = 2 * time.Second
	// safePoll is how often an interrupted waiter asks whether its job is safe.
	safePoll = 100 * time.Millisecond
)

// awaitSafety runs after an interrupt. It returns the job's status once the job no longer depends on this node, or
// its commit has failed. A second interrupt kills the process, so the user learns beforehand what that would mean.
func (w *waiter) awaitSafety(ctx context.Context, id protocol.CID, stderr io.Writer) api.JobStatus {
	ctx = context.WithoutCancel(ctx)
	status := func() (api.JobStatus, error) {
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		return w.client.JobStatus(ctx, id)
	}
	st, err := status()
	wasUnsafe := st.Uncommitted || err != nil && w.safety.Uncommitted()
	if !wasUnsafe {
		return st
	}

	fmt.Fprintln(stderr, "meshnode: waiting until the job's files are copied, so that it no longer depends on this node")
	fmt.Fprintln(stderr, "meshnode: press Ctrl-C again to leave now; the job continues, but keep this machine online until its files are copied, "+
		"as shown by: meshnode job status "+id.String())
	preparations := progress.Preparations{Names: w.names, Stderr: stderr}
	isCopying := func() bool { return st.Uncommitted && st.CommitError == "" }
	for err == nil && isCopying() && lifetime.Sleep(ctx, safePoll) {
		preparations.Observe(st)
		st, err = w.client.JobStatus(ctx, id)
	}
	preparations.Close()

	if err != nil {
		fmt.Fprintln(stderr, "meshnode: warning: the job may still depend on this node:", err)
	} else {
		fmt.Fprintln(stderr, submit.CommitOutcome(st))
	}
	return st
}
