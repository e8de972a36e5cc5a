package task

import (
	"context"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// runTries runs a task again while its command fails, up to Policy.Tries times in all. Each attempt
// starts in a new directory. The log covers all attempts, and the result only the last. A script that
// may move fails instead, so that its coordinator can choose the node for the next attempt.
func (t *running) runTries(ctx context.Context) (Output, error) {
	for t.attempt = t.w.Failed + 1; ; t.attempt++ {
		out, err := t.runOrSkip(ctx)
		if err != nil || t.lastAttempt() || t.failedItems.Load() == 0 {
			return out, err
		}
		t.counters.reset()
		t.failedItems.Store(0)
		failure := "the command failed"
		if reason := t.reason.Swap(nil); reason != nil {
			failure += ": " + oneLine(t.redact(*reason))
		}
		t.note(fmt.Sprintf("%s; starting attempt %d of %d", failure, t.attempt+1, t.w.Manifest.Policy.Tries))
		if t.w.MayMove {
			return Output{}, &Failed{Kind: protocol.FailHost, Code: protocol.TryAgain, Text: fmt.Sprintf("attempt %d has failed", t.attempt)}
		}
	}
}

func (t *running) lastAttempt() bool { return t.attempt >= t.w.Manifest.Policy.Tries }

// note adds a line from the worker to the task's log and to its live streams.
func (t *running) note(text string) {
	_, _ = io.WriteString(t.log, noteLine(text)) // never fails
	t.w.Note(text)
}

// Note adds a line from the worker to the task's live streams.
func (w *Work) Note(text string) {
	if w.LiveLog != nil {
		_, _ = io.WriteString(w.LiveLog, noteLine(text)) // neither writer fails
	}
	if w.LiveOutput != nil {
		_ = shellcmd.NewReportWriter(w.LiveOutput).Note(text)
	}
}

func noteLine(text string) string { return "meshnode: " + text + "\n" }
