package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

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

		delay := cmp.Or(t.advised().delay, m.Policy.Backoff.Delay(t.attempt))
		if delay > 0 && delay >= time.Until(m.RunUntil) { // the job would expire without saying what has failed
			t.note("no further attempt is made, because it would start after the job's deadline")
			t.advice.Store(&advice{isPermanent: true})
			return out, err
		}

		why := t.explainError(err)
		t.resetAttempt()
		t.note(fmt.Sprintf("%s; starting attempt %d of %d", failure, t.attempt+1, m.Policy.Tries))
		if t.w.MayMove {
			text := fmt.Sprintf("attempt %d has failed", t.attempt)
			return Output{}, &Failed{Kind: protocol.FailHost, Code: protocol.TryAgain, Text: text, Why: why, Delay: delay}
		}
		if !t.awaitAttempt(ctx, delay) {
			return Output{}, ctx.Err()
		}
	}
}

func (t *running) resetAttempt() {
	t.counters.reset()
	t.failedItems.Store(0)
	t.blamed.Store(nil)
	t.advice.Store(nil)
}

// awaitAttempt waits on this node for the next attempt, and reports false if ctx ends first. The delay is 0 unless the
// job or its function has chosen one.
func (t *running) awaitAttempt(ctx context.Context, delay time.Duration) bool {
	m := t.w.Manifest
	switch {
	case m.Policy.TimeLimit > 0: // that leaves a script no room for delays, and other scripts rely on it
	case delay > 0 && t.w.BackOff != nil:
		t.w.BackOff(t.w.Task, true)
		defer t.w.BackOff(t.w.Task, false)
		return lifetime.Sleep(ctx, delay)
	case m.CountsAttempts():
		return lifetime.Sleep(ctx, cmp.Or(delay, protocol.RetryDelay(t.attempt)))
	}
	return true
}

// explainError returns the error of a Go function's attempt as its caller would see it, or "" for another program.
func (t *running) explainError(err error) string {
	if item := t.blamed.Load(); item != nil {
		return item.Text
	}
	if err == nil || t.w.Manifest.Func() == "" {
		return ""
	}
	return oneLine(t.redact(failedIn("", err).Text))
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

	if t.failedItems.Load() == 0 || t.advised().isPermanent {
		return ""
	}
	if item := t.blamed.Load(); item != nil {
		return "the function failed: " + item.Text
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
	return hasOneTry || errors.Is(err, ErrPermanent) || t.advised().isPermanent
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
