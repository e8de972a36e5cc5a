package each

import (
	"errors"
	"io"

	"github.com/meshnode/meshnode/internal/frontend/parallel"
)

// outputs returns the writers for a command's standard output and standard error, which add the
// run's tags. The function done completes the last lines.
func (r *runner) outputs(x *outcome) (stdout, stderr io.Writer, done func() error) {
	if !r.plan.Options.TagsByNode() {
		return r.plan.Tagged(r.out, x.job), r.plan.Tagged(r.errout, x.job), func() error { return nil }
	}
	out, errout := &parallel.Tagged{W: r.out, Tag: r.host(x)}, &parallel.Tagged{W: r.errout, Tag: r.host(x)}
	return r.plan.Tagged(out, x.job), r.plan.Tagged(errout, x.job), func() error { return errors.Join(out.EndLine(), errout.EndLine()) }
}
