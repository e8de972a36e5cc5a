package executor

import (
	"cmp"
	"context"
	"errors"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// replicaExit returns the failure of a replica whose command has exited, with any status, or that was canceled with
// a *task.Failed because it was unhealthy. It returns nil for any other run.
func replicaExit(ctx context.Context, m *protocol.Manifest, out task.Output, err error) *task.Failed {
	if m.Service.IsZero() {
		return nil
	}
	if unhealthy, ok := errors.AsType[*task.Failed](context.Cause(ctx)); ok {
		return &task.Failed{Kind: unhealthy.Kind, Text: unhealthy.Text, Log: out.Log}
	}
	if err != nil || ctx.Err() != nil {
		return nil
	}
	why := "it exited with status 0, but a replica must keep running in the foreground"
	if out.Outcome.FailedItems > 0 {
		reason, _ := shellcmd.Excerpt(string(out.Log), "")
		why = cmp.Or(reason, "it failed")
	}
	return &task.Failed{Kind: protocol.FailExit, Code: out.FailedStatus, Text: why, Log: out.Log}
}
