package result

import (
	"context"
	"errors"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// minEarlyInput is the input size from which a job's result is likely to be worth a head start.
const minEarlyInput = 32 << 20

var (
	errOtherResult      = errors.New("the parts that were written do not form the job's result")
	errOtherDestination = errors.New("the destination changed while the job ran")
)

// partSource is the part of the socket API that an Early needs.
type partSource interface {
	Follow(ctx context.Context, job protocol.CID, stage string, each func(api.TaskDone) error) (api.JobStatus, error)
	Cat(ctx context.Context, id protocol.CID, w io.Writer) error
}

// Early writes the parts of a result to a temporary file while the job is still running. That can
// take hours, so the file has no name where the system allows it: other programs do not find it,
// and it disappears if this process is killed.
//
// A task may run again and give another result, so the file replaces the destination only if its
// parts hash to the final result. The methods of a nil Early do nothing.
type Early struct {
	abort, stopWatching context.CancelFunc
	final               chan protocol.CID
	done                chan struct{} // closed when err is set
	err                 error
}

// WriteEarly starts to write the result of a running job. It returns nil unless the destination is a
// local file and the job is large. The caller must call Close.
func (o Output) WriteEarly(ctx context.Context, c *localapi.Client, st api.JobStatus) *Early {
	_, inTree := o.InTree()
	isLocal := !inTree && !o.InBucket()
	toLocalFile := o.Path != "" && !o.Parts && isLocal
	large := st.InputBytes >= minEarlyInput && st.Parts >= 2
	joinedAtOnce := !st.Commands && st.Parts <= protocol.ConcatWidth
	if !toLocalFile || !large || !joinedAtOnce {
		return nil
	}
	to, err := resolve(o.Path)
	if err != nil || !to.replaceable() {
		return nil // what a pipe or device has received cannot be taken back
	}
	return startEarly(ctx, c, st, o.Path, to)
}

// startEarly starts to write to path, which currently resolves to the regular file to.
func startEarly(ctx context.Context, source partSource, st api.JobStatus, path string, to destination) *Early {
	ctx, abort := context.WithCancel(ctx)
	running, stopWatching := context.WithCancel(ctx)
	e := &Early{abort: abort, stopWatching: stopWatching, final: make(chan protocol.CID, 1), done: make(chan struct{})}
	go func() {
		defer close(e.done)
		e.err = to.replace(createUnnamed, func(w io.Writer) error {
			parts := &partWriter{source: source, job: st.Job, w: w, finished: map[int]api.TaskDone{}}
			parts.watch(ctx, running)
			select {
			case root := <-e.final:
				if len(parts.written) < st.Parts {
					parts.watch(ctx, ctx)
				}
				if now, _ := resolve(path); now != to { // for example by chmod, or by a new link
					return errOtherDestination
				}
				return parts.check(ctx, root)
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	return e
}

// Finish writes the remaining parts of a job that has ended with the given result, and reports
// whether the destination now holds that result. If not, the caller must fetch it.
func (e *Early) Finish(root protocol.CID) bool {
	if e == nil {
		return false
	}
	e.stopWatching() // a new request sees the last tasks sooner than the node's next poll
	e.final <- root
	<-e.done
	return e.err == nil
}

// Close removes the temporary file, unless Finish has succeeded.
func (e *Early) Close() {
	if e != nil {
		e.abort()
		<-e.done
	}
}

// partWriter writes the results of a job's last tasks in order.
type partWriter struct {
	source   partSource
	job      protocol.CID
	w        io.Writer
	finished map[int]api.TaskDone
	written  []unixfs.Part
	err      error // of a part, which may be half written
}

// watch writes parts until all are written, the job ends, or the context watching is canceled. Only
// ctx interrupts a part. The node fetches the parts ahead of this writer, and they count as copies.
func (p *partWriter) watch(ctx, watching context.Context) {
	// If the request fails, parts are missing, which check detects.
	_, _ = p.source.Follow(watching, p.job, "", func(d api.TaskDone) error {
		p.finished[d.Index] = d
		for p.err == nil {
			next, ok := p.finished[len(p.written)]
			if !ok {
				break
			}
			p.err = p.source.Cat(ctx, next.Result, p.w)
			p.written = append(p.written, unixfs.Part{CID: next.Result, Size: next.Size})
		}
		return p.err
	})
}

// check returns an error unless the written parts form the file root.
func (p *partWriter) check(ctx context.Context, root protocol.CID) error {
	if p.err != nil {
		return p.err
	}
	got, _, err := unixfs.Concat(ctx, dag.AdderFor(dag.Discard), p.written)
	if err == nil && got != root {
		return errOtherResult
	}
	return err
}
