package task

import (
	"context"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/crash"
)

// Invoke calls a registered function outside of a job, with no input or output; ctx carries its
// parameters. Found is false if no function has that name. A panic becomes an error, and its stack
// is written to log. As in a task, a function that ignores cancellation is abandoned.
func (r *Runner) Invoke(ctx context.Context, name string, log io.Writer) (found bool, err error) {
	f, found := r.cfg.Funcs[name]
	if !found {
		return false, nil
	}
	defer r.cfg.Crashes.Begin(crash.Run{})() // a task beside it does not run alone
	return true, r.abandoned.Call(ctx, name, f, strings.NewReader(""), io.Discard, log)
}
