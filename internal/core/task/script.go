package task

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/internal/core/task/handover"
)

// ErrDropped is the cause with which to cancel a script that will not run again. It then returns its files
// as it has left them.
var ErrDropped = fmt.Errorf("the job no longer needs the task: %w", context.Canceled)

// IsDropped reports whether ctx was canceled with ErrDropped.
func IsDropped(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrDropped) }

// ErrSuperseded is the ErrDropped of a script that is stopped in favor of another run of its task.
var ErrSuperseded = fmt.Errorf("another run was preferred: %w", ErrDropped)

// stoppedReport completes the upload of a dropped script's report, or of what a kept script has reported so far.
// Without one, the output is empty.
func (t *running) stoppedReport(ctx context.Context, up *upload) Output {
	isFinal := t.reported && IsDropped(ctx)
	if !isFinal && !handover.IsKept(ctx) {
		return Output{}
	}
	root, size, err := up.result()
	if err != nil {
		t.note("the script's files are lost: " + err.Error())
		return Output{}
	}
	return Output{Result: root, Size: size, Block: t.put.block(root)}
}

// inherit continues the log and the counters of a script that an earlier process has handed over.
func (t *running) inherit() {
	if earlier := t.w.Handover.Inherited(); earlier != nil {
		t.log.Append(earlier.Log)
		t.counters.list = earlier.Counters
	}
}

// handOver adds the runner's part to the description of a kept script.
func (t *running) handOver() {
	next := &t.w.Handover.Next
	next.Attempt = t.attempt
	next.Log = t.log.Bytes()
	next.Counters = t.counters.all()
}

// ErrPartial reports that a job lacks some of the files that other jobs with its dependencies may have.
var ErrPartial = errors.New("the files of an earlier job are missing")
