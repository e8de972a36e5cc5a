package task

import (
	"context"
	"errors"
	"fmt"
)

// ErrDropped is the cause with which to cancel a script that will not run again. It then returns its files
// as it has left them.
var ErrDropped = fmt.Errorf("the job no longer needs the task: %w", context.Canceled)

// IsDropped reports whether ctx was canceled with ErrDropped.
func IsDropped(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrDropped) }

// ErrSuperseded is the ErrDropped of a script that is stopped in favor of another run of its task.
var ErrSuperseded = fmt.Errorf("another run was preferred: %w", ErrDropped)

// stoppedReport completes the upload of a dropped script's report. Without one, the output is empty.
func (t *running) stoppedReport(ctx context.Context, up *upload) Output {
	if !t.reported || !IsDropped(ctx) {
		return Output{}
	}
	root, size, err := up.result()
	if err != nil {
		t.note("the script's files are lost: " + err.Error())
		return Output{}
	}
	return Output{Result: root, Size: size, Block: t.put.block(root)}
}

// ErrPartial reports that a job lacks some of the files that other jobs with its dependencies may have.
var ErrPartial = errors.New("the files of an earlier job are missing")
