package api

import (
	"context"
	"io"
)

// Func is a Go function that runs as a task. It reads a split from in, and writes records to out and diagnostics to
// log. A non-nil error fails the task. A Func must return promptly once its context is done, because a goroutine
// cannot be killed.
type Func func(ctx context.Context, in io.Reader, out, log io.Writer) error
