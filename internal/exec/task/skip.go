package task

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/protocol"
)

// What a shell says of a command that is not there, or may not be run: that is the
// node's fault or the job's, and not that of what the task reads.
const (
	exitNotExecutable = 126
	exitNoCommand     = 127
)

// runOrSkip runs a task that reads inputs. Where the job is to keep going, one whose
// program fails gives nothing instead: its log and a counter say so.
func (t *running) runOrSkip(ctx context.Context) (Output, error) {
	out, err := t.runWithTabs(ctx, t.compute)
	if err == nil || ctx.Err() != nil || !t.w.Manifest.Policy.KeepGoing || !t.stage.IsSource() || !isOwnFault(err) {
		return out, err
	}
	t.skipped = true
	_, _ = t.log.Write([]byte("\n" + protocol.SkippedMark + oneLine(fmt.Sprintf("%s: %s", t, failedIn("", err).Text)) + "\n")) // it never fails
	t.counters.reset()
	t.counters.note(protocol.SkippedTasks())
	return t.compute(ctx)
}

// isOwnFault reports whether a program has failed over what it read, as far as can be
// known.
func isOwnFault(err error) bool {
	var failed *Failed
	if !errors.As(err, &failed) || !failed.Kind.Deterministic() || failed.Kind == protocol.FailLoad {
		return false
	}
	return failed.Kind != protocol.FailExit || failed.Code != exitNotExecutable && failed.Code != exitNoCommand
}
