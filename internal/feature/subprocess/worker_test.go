package subprocess_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/protocol"
)

// shellWorker returns how to start a script as a worker.
func shellWorker(p *subprocesstest.Pool, script string) subprocess.Runner {
	return func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		r.Program = command.Single{Text: script}
		return p.Run(ctx, r)
	}
}

func TestWorkerExplainsItsExit(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	var log strings.Builder
	w := subprocess.StartWorker(t.Context(), shellWorker(p, "cat; echo why >&2; exit 3"), &log)
	if _, err := io.WriteString(w, "last words"); err != nil {
		t.Fatal(err)
	}
	wantKind(t, runShell(t, p, "true", ""), "") // the worker does not take the only turn
	w.CloseInput()
	out, readErr := io.ReadAll(w.Out)
	_, writeErr := w.Write([]byte("x"))
	report, err := w.Wait()
	wantKind(t, subprocesstest.Result{Err: err}, protocol.FailExit)
	if string(out) != "last words" || readErr != err || writeErr != err || string(report.Log) != "why\n" || log.String() != "why\n" {
		t.Errorf("read %q, %v; a write gave %v; the logs are %q and %q", out, readErr, writeErr, report.Log, &log)
	}

	w = subprocess.StartWorker(t.Context(), shellWorker(p, "yes"), nil)
	cause := errors.New("enough")
	_, _ = w.Out.ReadByte()
	w.Stop(cause)
	if _, err := w.Wait(); err != cause {
		t.Errorf("a stopped worker gave %v", err)
	}
}

// TestBorrowedWorkers checks which workers stay warm, and for how long.
func TestBorrowedWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := subprocess.NewPool(subprocess.Config{Size: 1, Idle: time.Minute})
		var running atomic.Int64
		start := func(ctx context.Context, _ subprocess.Run) (subprocess.Report, error) {
			running.Add(1)
			defer running.Add(-1)
			<-ctx.Done()
			return subprocess.Report{}, ctx.Err()
		}
		for i, step := range []struct {
			after            time.Duration
			key              string
			reusable, reused bool
			running          int64
		}{
			{0, "", true, false, 0},
			{0, "a", true, false, 1},
			{0, "b", true, false, 2},
			{0, "a", true, true, 2},
			{0, "c", true, false, 2}, // b makes room
			{40 * time.Second, "a", true, true, 2},
			{40 * time.Second, "a", false, true, 0}, // c has expired
			{0, "b", true, false, 1},
		} {
			time.Sleep(step.after)
			w, reused, err := p.Borrow(step.key, start, nil)
			if err != nil {
				t.Fatal(err)
			}
			p.Return(w, step.reusable)
			if synctest.Wait(); reused != step.reused || running.Load() != step.running {
				t.Errorf("step %d: reused is %v, and %d workers run", i, reused, running.Load())
			}
		}
		if err := p.Close(); err != nil || running.Load() != 0 {
			t.Errorf("%d workers run after Close: %v", running.Load(), err)
		}
		if _, _, err := p.Borrow("a", start, nil); !errors.Is(err, subprocess.ErrClosed) {
			t.Errorf("a closed pool gave %v", err)
		}
	})
}

func TestWaitingRunsAreLimited(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	p.AddWaiting(subprocess.MaxWaiting)
	wantKind(t, runShell(t, p, "true", ""), protocol.FailHost)
	p.AddWaiting(-1)
	wantKind(t, runShell(t, p, "true", ""), "")
}
