package task

import (
	"context"
	"io"
	"strings"
)

// Invoke calls a function outside of a job, without input or output: what it needs is in
// ctx. It returns false when none has the name. A panic is an error, and its stack is in
// log; one that goes on though ctx has ended is left alone, as in a task.
func (r *Runner) Invoke(ctx context.Context, name string, log io.Writer) (found bool, err error) {
	f, found := r.cfg.Funcs[name]
	if !found {
		return false, nil
	}
	return true, r.strays.call(ctx, name, f, strings.NewReader(""), io.Discard, log)
}
