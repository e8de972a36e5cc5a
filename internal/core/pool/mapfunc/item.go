package mapfunc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/gofunc"
	"github.com/meshnode/meshnode/internal/core/task/scope"
)

const (
	// maxStack bounds the stack that is reported for an item that panicked.
	maxStack = 8 << 10
	// limitGrace is how long a function may take to return after the limit of its item.
	limitGrace = time.Second
)

// failure is the error of one item, on its worker.
type failure struct {
	err      error
	text     string // of err, whose method may panic
	panicked any    // the value of a panic, or nil
	location string // of that panic
	stack    string
}

func failureOf(err error) *failure { return &failure{err: err, text: err.Error()} }

func (f *failure) Error() string {
	if f.panicked != nil {
		return fmt.Sprintf("panicked: %v%s", f.panicked, f.location)
	}
	return cmp.Or(f.text, "an error without a message")
}

func (f *failure) Unwrap() error { return f.err }

// isFinal reports whether a map should not try the item again. A subtask that has failed has had its attempts, and each
// level of a recursion would otherwise multiply them.
func (f *failure) isFinal() bool {
	return errors.Is(f.err, task.ErrPermanent) || errors.As(f.err, new(*api.ItemError))
}

func encodingFailure(err error) *failure {
	return failureOf(cause.Mark(fmt.Errorf("encoding a value: %w", err), task.ErrPermanent))
}

// decodingFailure is not final, because another node may run another build.
func decodingFailure(err error) *failure {
	return failureOf(fmt.Errorf("decoding an item: %w", err))
}

// callWithin calls f with one item. If limit is positive, the item fails after that time, whatever f does.
func callWithin[In, Out any](ctx context.Context, limit time.Duration, f func(context.Context, In) (Out, error), in In) (Out, *failure) {
	if limit <= 0 {
		return callSafely(ctx, f, in)
	}
	timed, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	var none, out Out // an abandoned function still sets out
	run := scope.Of(ctx)
	err := cmp.Or(run.Abandoned, new(gofunc.Caller)).Run(timed, run.Name, limitGrace, func() error {
		var failed *failure
		if out, failed = callSafely(timed, f, in); failed != nil {
			return failed
		}
		return nil
	})

	failed, _ := err.(*failure)
	isLate := ctx.Err() == nil && timed.Err() != nil
	switch {
	case failed != nil && failed.panicked != nil:
		return none, failed
	case isLate:
		return none, failureOf(fmt.Errorf("it took longer than its limit of %s: %w", limit, cmp.Or(err, timed.Err())))
	case err != nil:
		return none, failureOf(err)
	}
	return out, nil
}

// callSafely calls f, and converts an error or a panic to a failure.
func callSafely[In, Out any](ctx context.Context, f func(context.Context, In) (Out, error), in In) (none Out, failed *failure) {
	defer func() {
		if p := recover(); p != nil {
			stack := debug.Stack()
			failed = &failure{panicked: p, location: panicLocation(), stack: string(stack[:min(len(stack), maxStack)])}
		}
	}()

	out, err := f(ctx, in)
	if err != nil {
		return none, failureOf(err)
	}
	return out, nil
}

// returns calls f, and reports false if f has exited its goroutine instead. One goroutine for a loop over items costs far
// less than one for each item.
func returns(f func()) (hasReturned bool) {
	var panicked any
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { panicked = recover() }()
		f()
		hasReturned = true
	}()

	<-done
	if panicked != nil {
		panic(panicked)
	}
	return hasReturned
}

// panicLocation names the line that panicked. It must be called during a deferred function.
func panicLocation() string {
	const maxDepth = 64
	pcs := make([]uintptr, maxDepth)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(1, pcs)])
	for panicking := false; ; {
		frame, more := frames.Next()
		if panicking && !strings.HasPrefix(frame.Function, "runtime.") {
			return fmt.Sprintf(" (at %s:%d)", filepath.Base(frame.File), frame.Line)
		}
		panicking = panicking || frame.Function == "runtime.gopanic"
		if !more {
			return ""
		}
	}
}
