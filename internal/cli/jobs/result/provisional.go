package result

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// resultSource is the part of the socket API that delivers a provisional result.
type resultSource interface {
	Cat(ctx context.Context, id protocol.CID, w io.Writer) error
	ResultParts(ctx context.Context, job protocol.CID, path string) (provisional bool, err error)
}

// FetchProvisional writes the result of a job that is not final yet to a local destination. Its parts
// may have only one copy. If one is lost meanwhile, FetchProvisional calls awaitFinal and continues.
func (o Output) FetchProvisional(ctx context.Context, source resultSource, st api.JobStatus, stdout io.Writer, awaitFinal func() (api.JobStatus, error)) error {
	if o.Parts {
		_, err := source.ResultParts(ctx, st.Job, o.Path)
		if errors.Is(err, api.ErrNotFound) || errors.Is(err, api.ErrNotFinished) {
			if _, err = awaitFinal(); err == nil {
				_, err = source.ResultParts(ctx, st.Job, o.Path)
			}
		}
		return err
	}
	fill := func(w io.Writer) error {
		out, first := &resumer{w: w}, st.Root
		err := source.Cat(ctx, first, out)
		sourceFailed := err != nil && !out.failed && ctx.Err() == nil
		if !sourceFailed || st.State.Ended() {
			return err
		}
		if st, err = awaitFinal(); err != nil {
			return err
		}
		if st.Root != first && out.written > 0 {
			return cause.WithHint(errResultReplaced, "discard it, and get the whole result with: meshnode job result "+st.Job.String())
		}
		out.skip = out.written
		return source.Cat(ctx, st.Root, out)
	}
	if o.Path == "" {
		return fill(stdout)
	}
	err := WriteFile(o.Path, fill)
	if to, _ := resolve(o.Path); errors.Is(err, errResultReplaced) && to.replaceable() {
		return WriteFile(o.Path, fill)
	}
	return err
}

// RecomputingNote tells the user why FetchProvisional waits.
const RecomputingNote = "meshnode: note: a part of the result is unavailable; waiting until it has been computed again"

// fetchOrAwait is like FetchPlain, but waits for the job if a part of its provisional result is lost.
func (o Output) fetchOrAwait(ctx context.Context, c *localapi.Client, st api.JobStatus, stdout, stderr io.Writer) error {
	if st.State != protocol.StateProvisional {
		return o.FetchPlain(ctx, c, st.Job, stdout, stderr)
	}
	awaited := false
	awaitFinal := func() (api.JobStatus, error) {
		fmt.Fprintln(stderr, RecomputingNote)
		awaited = true
		var outage progress.Outage
		final, err := c.Wait(ctx, st.Job, func(now api.JobStatus) {
			if note := outage.Observe(now, nil); note != "" {
				fmt.Fprintln(stderr, "meshnode: "+note)
			}
		})
		if err == nil && final.State != protocol.StateFinal {
			err = fmt.Errorf("%w: %s", api.ErrJobFailed, final.Error)
		}
		return final, err
	}

	if _, inTree := o.InTree(); !inTree && !o.InBucket() {
		err := o.FetchProvisional(ctx, c, st, stdout, awaitFinal)
		warnProvisional(stderr, err == nil && !awaited)
		return err
	}
	if err := o.FetchPlain(ctx, c, st.Job, stdout, stderr); !errors.Is(err, api.ErrNotFound) {
		return err
	}
	if _, err := awaitFinal(); err != nil {
		return err
	}
	return o.FetchPlain(ctx, c, st.Job, stdout, stderr)
}

var errResultReplaced = errors.New("the output is incomplete: a node was lost, and the tasks that ran again gave another result")

// resumer writes a stream that may be sent again from its start.
type resumer struct {
	w       io.Writer
	written int64
	skip    int64 // the bytes to drop before the next write
	failed  bool  // w returned an error
}

func (r *resumer) Write(p []byte) (int, error) {
	dropped := int(min(r.skip, int64(len(p))))
	r.skip -= int64(dropped)
	n, err := r.w.Write(p[dropped:])
	r.written += int64(n)
	r.failed = err != nil
	return dropped + n, err
}
