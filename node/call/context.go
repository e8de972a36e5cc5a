package call

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

// Node returns the node that runs the function which received ctx, or nil. It is the value that the program got from
// node.Start or lite.Start.
func Node(ctx context.Context) Host { return core.HostOf(ctx) }

// ID returns the ID of the running job. All attempts and runs of a call have the same, so it suits as an idempotency key for
// another service. For an item of SubmitAll, a slash and the item's index follow. In Map and outside a function, ID
// returns "".
func ID(ctx context.Context) string {
	run := scope.Of(ctx)
	if run.Item != nil {
		return fmt.Sprintf("%s/%d", run.Job, *run.Item)
	}
	return run.Job.String()
}

// Attempt returns the number of the running attempt, from 1. Outside a function it returns 0.
func Attempt(ctx context.Context) int { return scope.Of(ctx).Attempt }

// Report says how far the function has come, for Job.Progress. It is cheap, and reaches other nodes within a second. It
// has no effect in a map.
func Report(ctx context.Context, done, total int64) {
	if report := scope.Of(ctx).Report; report != nil {
		report(protocol.Progress{Done: done, Total: total})
	}
}

// Logger returns the logger of a function. In a job it writes to the job's log, which "meshnode job logs" shows. A map
// stores nothing, so there it is the Config.Logger of the running node. Elsewhere it is slog.Default.
func Logger(ctx context.Context) *slog.Logger {
	run, n := scope.Of(ctx), Node(ctx)
	switch {
	case run.Log != nil:
		return slog.New(slog.NewTextHandler(run.Log, nil))
	case n != nil:
		return core.Of(n).Config.Logger.With("function", run.Name)
	}
	return slog.Default()
}
