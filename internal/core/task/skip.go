package task

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/protocol"
)

// Shell exit codes for a command that is not executable or not found. They indicate a problem with
// the node or the job, not with the task's input.
const (
	exitNotExecutable = 126
	exitNoCommand     = 127
)

// runOrSkip runs a task. With the KeepGoing policy, a source task whose program fails produces
// empty output instead, and records the failure in its log and in its outcome.
func (t *running) runOrSkip(ctx context.Context) (Output, error) {
	out, err := t.runWithTabs(ctx, t.compute)
	if err == nil || ctx.Err() != nil {
		return out, err
	}
	maySkip := t.w.Manifest.Policy.KeepGoing && t.stage.IsSource()
	hasTriesLeft := t.retriesErrors() && !t.lastAttempt() && !t.isPermanent(err)
	if !maySkip || hasTriesLeft || !failedOnInput(err) {
		return out, err
	}
	t.skipped = true
	_, _ = t.log.Write([]byte("\n" + protocol.SkippedMark + oneLine(fmt.Sprintf("%s: %s", t, t.redact(failedIn("", err).Text))) + "\n")) // never fails
	t.counters.reset()
	t.failedItems.Store(0)
	return t.compute(ctx)
}

// failedOnInput reports whether err appears to be caused by the data that the program read.
func failedOnInput(err error) bool {
	var failed *Failed
	if !errors.As(err, &failed) || !failed.Kind.Deterministic() || failed.Kind == protocol.FailLoad {
		return false
	}
	return failed.Kind != protocol.FailExit || failed.Code != exitNotExecutable && failed.Code != exitNoCommand
}
