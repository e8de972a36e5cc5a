package subprocess_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
)

const (
	// keptIdle gives a kept worker a minute and a half.
	keptIdle = 3 * time.Second
	// holdMemory starts a process that has heldBytes until it is killed, and continues once it has them.
	holdMemory = `mkfifo full; dd if=/dev/zero bs=48M count=1 >full & exec 7<full; head -c 1 <&7 >/dev/null; `
	heldBytes  = 48 << 20
)

// keptWorker is a worker that repeats its input.
type keptWorker struct {
	*subprocess.Worker
	child  int
	reused bool
}

// borrowEcho borrows a worker that runs a prefix and then repeats its input, and waits for its answer.
func borrowEcho(t *testing.T, p *subprocesstest.Pool, prefix string, share resource.Share) keptWorker {
	t.Helper()
	start := func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		r.Share = share
		return shellWorker(p, prefix+"cat")(ctx, r)
	}
	w, reused, err := p.Borrow("key of "+prefix, start, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err = io.WriteString(w, "x"); err == nil {
		_, err = w.Out.ReadByte()
	}
	if err != nil {
		t.Fatal(err)
	}

	kept := keptWorker{Worker: w, reused: reused}
	w.SetHosted(func(pid int) { kept.child = pid })
	return kept
}

// keep returns a worker, and waits until it is suspended.
func (w keptWorker) keep(t *testing.T, p *subprocesstest.Pool) {
	t.Helper()
	w.Keep()
	p.Return(w.Worker, true)
	subprocesstest.Eventually(t, "the worker is suspended", w.IsSuspended)
}

func (w keptWorker) hasExited() bool { return lifetime.IsClosed(w.Exited()) }

// switches returns the context switches of every thread of the worker and its child, all of which must be stopped.
func (w keptWorker) switches(t *testing.T) map[string]string {
	t.Helper()
	pids := []int{w.child}
	for _, p := range proc.Descendants(w.child) {
		pids = append(pids, p.PID)
	}
	counts := map[string]string{}
	for _, pid := range pids {
		threads, _ := filepath.Glob(proc.Path(pid, "task/*/status"))
		for _, path := range threads {
			status, err := os.ReadFile(path)
			if err != nil || !strings.Contains(string(status), "State:\tT") && !strings.Contains(string(status), "State:\tZ") {
				t.Fatalf("a thread is not stopped: %s, %v", status, err)
			}
			_, counts[path], _ = strings.Cut(string(status), "voluntary_ctxt_switches:")
		}
	}
	return counts
}

func TestKeptWorkerOutlastsOthersAndDoesNotRun(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 2, Idle: time.Second})
	const busy = "setsid sh -c 'while :; do sleep 0.01; done' </dev/null & "
	earlier, last := borrowEcho(t, p, busy, resource.Share{}), borrowEcho(t, p, busy, resource.Share{})
	ordinary := borrowEcho(t, p, "", resource.Share{})
	earlier.Keep()
	p.Return(earlier.Worker, true)
	last.keep(t, p)
	before := last.switches(t)

	p.Return(ordinary.Worker, true)
	subprocesstest.Eventually(t, "the others expire", func() bool { return ordinary.hasExited() && earlier.hasExited() })
	if after := last.switches(t); !maps.Equal(before, after) {
		t.Errorf("the switches of the kept worker's threads went from %q to %q", before, after)
	}

	again := borrowEcho(t, p, busy, resource.Share{})
	if again.Worker != last.Worker || again.IsSuspended() {
		t.Error("the next task did not get the kept worker")
	}
	again.keep(t, p)
	if err := p.Close(); err != nil || len(subprocesstest.ProcessesOf(p.Dir)) > 0 {
		t.Errorf("Close gave %v, and left %v", err, subprocesstest.ProcessesOf(p.Dir))
	}
}

func TestKeptWorkerThatWakesIsStopped(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1, Idle: keptIdle})
	w := borrowEcho(t, p, "", resource.Share{})
	w.keep(t, p)

	_ = syscall.Kill(proc.Descendants(w.child)[0].PID, syscall.SIGCONT)
	if _, err := w.Wait(); !strings.Contains(fmt.Sprint(err), "while it was suspended") {
		t.Errorf("the worker ended with %v", err)
	}
}

func TestKeptWorkerThatWasKilledGetsNoTask(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1, Idle: keptIdle})
	const helper = "sleep 600 & " // the worker would answer without it
	w := borrowEcho(t, p, helper, resource.Share{})
	w.keep(t, p)

	all := proc.Descendants(w.child)
	victim := all[slices.IndexFunc(all, func(p proc.Process) bool { return p.Name == "sleep" })].PID
	_ = syscall.Kill(victim, syscall.SIGKILL)
	subprocesstest.Eventually(t, "the process has exited", func() bool {
		p, err := proc.Read(victim)
		return err != nil || p.Zombie
	})
	next := borrowEcho(t, p, helper, resource.Share{})
	defer p.Return(next.Worker, false)
	if next.reused {
		t.Error("the next task got the damaged worker")
	}
}

func TestKeptWorkerGivesUpItsMemory(t *testing.T) {
	const limit = 2*heldBytes - 4<<20
	// Each starts work, and returns a function that ends it.
	type work func(t *testing.T, p *subprocesstest.Pool, b *resource.Budget) (end func())
	commandWith := func(prefix string, reserved int64) work {
		return func(t *testing.T, p *subprocesstest.Pool, b *resource.Budget) func() {
			w := borrowEcho(t, p, prefix+": other; ", resource.Share{Budget: b, Reserved: reserved})
			return func() {
				w.CloseInput()
				if _, err := w.Wait(); err != nil {
					t.Errorf("the command failed: %v", err)
				}
				p.Return(w.Worker, false)
			}
		}
	}
	functionWith := func(used, reserved int64) work {
		return func(_ *testing.T, _ *subprocesstest.Pool, b *resource.Budget) func() {
			leave := b.JoinInProcess(reserved)
			held := []byte(strings.Repeat("x", int(used)))
			return func() {
				runtime.KeepAlive(held)
				leave()
			}
		}
	}

	for name, start := range map[string]work{
		"a command that reserves it":  commandWith("", heldBytes),
		"a command that uses it":      commandWith(holdMemory, 0),
		"a function that reserves it": functionWith(0, heldBytes),
		"a function that uses it":     functionWith(heldBytes, 0),
	} {
		t.Run(name, func(t *testing.T) {
			p := newTestPool(t, subprocess.Config{Size: 1, Idle: keptIdle})
			budget := resource.NewBudget(limit)
			share := resource.Share{Budget: budget, Reserved: limit} // which does not protect an idle worker
			w := borrowEcho(t, p, holdMemory, share)
			w.keep(t, p)
			if _, err := p.Run(t.Context(), subprocess.Run{Program: command.Single{Text: "true"}, Share: resource.Share{Budget: budget}}); err != nil {
				t.Fatal(err)
			}
			if w = borrowEcho(t, p, holdMemory, share); !w.reused {
				t.Fatal("a small command has displaced the worker")
			}
			w.keep(t, p)

			end := start(t, p, budget)
			if _, err := w.Wait(); !strings.Contains(fmt.Sprint(err), "needed the memory of the idle worker") {
				t.Errorf("the worker ended with %v", err)
			}
			end()

			if w = borrowEcho(t, p, holdMemory, share); w.reused {
				t.Error("the next task got the evicted worker")
			}
			p.Return(w.Worker, false)
		})
	}
}
