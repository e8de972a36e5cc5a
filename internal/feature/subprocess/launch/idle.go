package launch

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// runWatched calls run, and stops the program if it exceeds r.Limits.Idle.
func runWatched(ctx context.Context, run subprocess.Runner, r subprocess.Run) (subprocess.Report, error) {
	if r.Limits.Idle <= 0 {
		return run(ctx, r)
	}
	idle := &program.Error{Kind: protocol.FailTime, Text: fmt.Sprintf("the program did not read or write anything for %v", r.Limits.Idle)}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w := &watchdog{limit: r.Limits.Idle, timer: time.AfterFunc(r.Limits.Idle, func() { cancel(idle) })}
	w.timer.Stop() // the first I/O starts it, so waiting for a free subprocess does not count
	defer w.timer.Stop()
	r.In = w.watch(r.In.Read)
	r.Out = w.watch(r.Out.Write)
	r.Err = w.watch(r.Err.Write)
	report, err := run(ctx, r)
	if err != nil && context.Cause(ctx) == error(idle) {
		err = idle
	}
	return report, err
}

// watchdog runs a timer while no I/O is in progress. Time that the node needs to fetch input or to
// store output is not the program's fault.
type watchdog struct {
	limit time.Duration
	timer *time.Timer

	mu     sync.Mutex
	active int
}

func (w *watchdog) add(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.active += n; w.active == 0 {
		w.timer.Reset(w.limit)
	} else {
		w.timer.Stop()
	}
}

// watch wraps a Read or Write method, so that its calls count as activity.
func (w *watchdog) watch(do stream.Func) stream.Func {
	return func(p []byte) (int, error) {
		w.add(1)
		defer w.add(-1)
		return do(p)
	}
}
