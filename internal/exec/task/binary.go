package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/internal/exec/secret"
	"github.com/meshnode/meshnode/internal/exec/shipped"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/protocol"
)

// keepBinaries limits the executables in the cache. Each has tens of megabytes, and an evicted one
// is copied again from the block store.
const keepBinaries = 4

// runBinary runs a function of the job's own executable, and returns its log. The function has the
// same streams, limits and failures as one in the node's process.
func (t *running) runBinary(ctx context.Context, p *protocol.Program, streams []io.Reader, out io.Writer) ([]byte, error) {
	if t.r.cfg.Binaries == nil {
		return nil, errNoGuests
	}
	path, release, err := t.r.binaries.fetch(ctx, t.get, p.Module)
	if err != nil {
		return nil, err
	}
	defer release()
	if path, err = sandbox.Resolve(path); err == nil {
		err = os.Chmod(path, 0o500)
	}
	if err != nil {
		return nil, fmt.Errorf("preparing the program's executable: %w", err)
	}
	call := func(ctx context.Context, _ io.Reader, out, log io.Writer) error {
		c := &shipped.Call{
			Func: p.Func, Args: p.Args, Index: t.w.Task.Index, Tasks: t.stage.Tasks,
			Streams: streams, Beside: t.openSideInput, Out: out, Log: log,
		}
		err := t.r.cfg.Binaries.Call(ctx, t.executable(path), c)
		t.peak.Store(max(t.peak.Load(), c.PeakMemory))
		if err == nil || errors.Is(err, ctx.Err()) {
			return err
		}
		return failedIn("", err) // the function's own errors already have a kind, so any other is the node's
	}
	return runFunc(ctx, &t.r.abandoned, p.Func, t.redacted(call), t.w.Manifest.Limits, t.stderrWriter(), nil, out)
}

// executable describes the task's worker process. The worker outlives the task, so its environment
// has only what all tasks of the job share.
func (t *running) executable(path string) shipped.Executable {
	m, tenants := t.w.Manifest, t.r.cfg.Tenants
	return shipped.Executable{
		Key:  fmt.Sprint(t.w.Job, path, t.w.Grant),
		Path: path,
		Run: t.r.Confine(subprocess.Run{
			Program: subprocess.Program{Kind: protocol.Exec},
			Limits:  m.Limits,
			Env:     WithHome(slices.Concat(m.Env, secret.Env(t.secrets))),
			Redact:  secret.Values(t.secrets),
			Slots:   m.Require.Cores,
		}, t.w.Grant),
		Confine: func(r *subprocess.Run) (func(), error) {
			return tenants.Confine(r, tenant.Of(m.Submitter, m.Require.Network))
		},
	}
}
