package each

import (
	"context"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// pendingPoll is how often a run checks whether its job is stuck, and how long it waits before it says so.
const pendingPoll = 5 * time.Second

// watch prints the changes in a job's safety, its preparation, and why no node takes its commands, such as that all
// nodes are paused, until stop is called. Commands that are merely queued need no explanation.
func (r *runner) watch(ctx context.Context, job protocol.CID) (stop func()) {
	return lifetime.Start(ctx, func(ctx context.Context) {
		began, noted := time.Now(), ""
		preparations := progress.Preparations{Names: r.names}
		var outage progress.Outage
		for delay := time.Duration(0); lifetime.Sleep(ctx, delay); {
			st, err := r.client.JobStatus(ctx, job)
			if note := outage.Observe(st, err); note != "" {
				fmt.Fprintln(r.errout, "meshnode: "+note)
			}
			if note := r.safety.Observe(st); note != "" {
				fmt.Fprintln(r.errout, note)
			}
			if r.show != nil {
				r.show.Preparing(st, r.names)
			} else if note := preparations.Observe(st); note != "" {
				fmt.Fprintln(r.errout, "meshnode: "+note)
			}
			delay = progress.NextPoll(st, time.Since(began), pendingPoll)
			if err != nil || time.Since(began) < pendingPoll {
				continue
			}
			stuck := st.Running+st.Queued == 0 && advice.IsStuck(st) || st.Cause == protocol.CauseAway
			if stuck && st.Waiting != noted {
				noted = st.Waiting
				r.notePending(st)
			}
		}
	})
}

func (r *runner) notePending(st api.JobStatus) {
	reason, remedy := render.Waiting(st, r.names)
	fmt.Fprintln(r.errout, "meshnode: the commands are waiting: "+termtext.Printable(reason))
	if remedy != "" {
		fmt.Fprintln(r.errout, "meshnode: "+termtext.Printable(remedy))
	}
}
