package each

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// pendingPoll is how often a run checks whether its job is stuck. Shorter runs never check.
const pendingPoll = 5 * time.Second

// notePending prints why no node takes the commands of a job, such as that all nodes are paused,
// until stop is called. Commands that are merely queued need no explanation.
func (r *runner) notePending(ctx context.Context, job protocol.CID) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var poller sync.WaitGroup
	poller.Go(func() {
		for noted := ""; lifetime.Sleep(ctx, pendingPoll); {
			st, err := r.client.JobStatus(ctx, job)
			if err == nil && st.Running+st.Queued == 0 && st.Waiting != noted && isStuck(st.Waiting) {
				noted = st.Waiting
				fmt.Fprintln(r.errout, "meshnode: the commands are pending: "+render.Printable(r.names.Replace(noted)))
			}
		}
	})
	return func() {
		cancel()
		poller.Wait()
	}
}

// isStuck reports whether a job's reason to wait needs someone to act.
func isStuck(waiting string) bool {
	return strings.Contains(waiting, scheduler.PauseRefusal) || strings.HasPrefix(waiting, "no live node")
}
