package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// runTries runs a task again while its program fails, up to Policy.Tries times in all. Each attempt
// starts in a new directory. The log covers all attempts, and the result only the last. A task that
// may move fails instead, so that its coordinator can choose the time and the node of the next attempt.
func (t *running) runTries(ctx context.Context) (Output, error) {
	m := t.w.Manifest
	t.attempt = t.w.Failed + 1
	if earlier := t.w.Handover.Inherited(); earlier != nil {
		t.attempt = earlier.Attempt
	}
	for ; ; t.attempt++ {
		out, err := t.runOrSkip(ctx)
		failure := t.describeAttempt(ctx, err)
		if failure == "" || t.lastAttempt() {
			return out, err
		}

		t.counters.reset()
		t.failedItems.Store(0)
		t.blamed.Store(nil)
		t.note(fmt.Sprintf("%s; starting attempt %d of %d", failure, t.attempt+1, m.Policy.Tries))
		if t.w.MayMove {
			return Output{}, &Failed{Kind: protocol.FailHost, Code: protocol.TryAgain, Text: fmt.Sprintf("attempt %d has failed", t.attempt)}
		}

		// The time limit of a script leaves no room for delays, and other scripts rely on it.
		isDelayed := m.CountsAttempts() && m.Policy.TimeLimit == 0
		if isDelayed && !lifetime.Sleep(ctx, protocol.RetryDelay(t.attempt)) {
			return Output{}, ctx.Err()
		}
	}
}

// describeAttempt says how the program of an attempt has failed. It returns "" if another attempt is not the remedy.
func (t *running) describeAttempt(ctx context.Context, err error) string {
	if err != nil {
		failed := failedIn("", err)
		if ctx.Err() != nil || !failed.Kind.Deterministic() || !t.retriesErrors() || t.isPermanent(err) {
			return ""
		}
		return "the program failed: " + oneLine(t.redact(failed.Text))
	}

	if t.failedItems.Load() == 0 {
		return ""
	}
	if reason := t.reason.Swap(nil); reason != nil {
		return "the command failed: " + oneLine(t.redact(*reason))
	}
	return "the command failed"
}

// retriesErrors reports whether the worker handles an error of a program like a failed command. It leaves that of a
// rank to the coordinator, because the other ranks have ended.
func (t *running) retriesErrors() bool {
	isRank := t.w.Manifest.Ranks.Nodes > 0 && len(t.stage.Steps) > 0
	return t.w.Manifest.CountsAttempts() && !isRank
}

// isPermanent reports whether a function rules out another attempt, or its job asks for exactly one.
func (t *running) isPermanent(err error) bool {
	isFunc := func(p protocol.Program) bool { return p.Kind == protocol.Func }
	hasOneTry := t.w.Manifest.Policy.Tries == 1 && slices.ContainsFunc(t.stage.Steps, isFunc)
	return hasOneTry || errors.Is(err, ErrPermanent)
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
