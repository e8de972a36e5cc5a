//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// attached is a job that copies a local file of node 0, which is several blocks long.
type attached struct {
	t          *testing.T
	net        *testnet.Net
	job        protocol.CID
	path, want string
}

// runAttached starts a job of 12 tasks on three nodes, and calls f. Each task takes the given time.
func runAttached(t *testing.T, link testnet.Link, perTask time.Duration, f func(t *testing.T, a *attached)) {
	t.Helper()
	runAttachedOn(t, testnet.Config{Link: link}, perTask, f)
}

func runAttachedOn(t *testing.T, cfg testnet.Config, perTask time.Duration, f func(t *testing.T, a *attached)) {
	t.Helper()
	delayed := func(ctx context.Context, in io.Reader, out, _ io.Writer) error {
		select {
		case <-time.After(perTask):
		case <-ctx.Done():
			return ctx.Err()
		}
		_, err := io.Copy(out, in)
		return err
	}
	cfg.Nodes, cfg.Brisk, cfg.Funcs = 3, true, map[string]node.Func{"copy": delayed}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) { f(t, submitAttached(t, net)) })
}

// submitAttached submits the job, whose tasks call the function "copy".
func submitAttached(t *testing.T, net *testnet.Net) *attached {
	t.Helper()
	const lines, tasks = 600_000, 12
	a := &attached{t: t, net: net}
	var lineSize int64
	a.path, a.want, lineSize = numbers(t, lines)
	spec := node.JobSpec{Map: function("copy"), Inputs: []string{a.path}, Split: lineSize * lines / tasks, Attached: true}
	a.job = mustSubmit(t, t.Context(), net.Node(0), spec)
	return a
}

// await returns the first status on node i that satisfies done. It gives up after ten minutes.
func (a *attached) await(i int, what string, done func(node.JobStatus) bool) (st node.JobStatus) {
	a.t.Helper()
	var err error
	for deadline := time.Now().Add(10 * time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if st, err = a.net.Node(i).JobStatus(a.t.Context(), a.job); err == nil && done(st) {
			return st
		}
	}
	a.t.Fatalf("the job never %s: %+v, %v", what, st, err)
	return st
}

func (a *attached) awaitEnd(i int) node.JobStatus {
	a.t.Helper()
	return a.await(i, "ended", func(st node.JobStatus) bool { return st.State.Ended() })
}

// wantResult checks that the job becomes final, and that node i gets the right result.
func (a *attached) wantResult(i int) {
	a.t.Helper()
	if st := a.awaitEnd(i); st.State != protocol.StateFinal || st.Uncommitted {
		a.t.Fatalf("the job ended as %+v", st)
	}
	var got bytes.Buffer
	if _, err := a.net.Node(i).Result(a.t.Context(), a.job, &got); err != nil || got.String() != a.want {
		a.t.Errorf("node %d gets %d bytes of %d: %v", i, got.Len(), len(a.want), err)
	}
}

func (a *attached) wantFailure(i int, text string) {
	a.t.Helper()
	if st := a.awaitEnd(i); st.State != protocol.StateFailed || !strings.Contains(st.Error, text) {
		a.t.Errorf("the job is %s with the error %q, want %q", st.State, st.Error, text)
	}
}

func (a *attached) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *attached) overwrite() { a.must(os.WriteFile(a.path, bytes.ToUpper([]byte(a.want)), 0o600)) }

var thinLink = testnet.Link{Latency: time.Millisecond, Bandwidth: 250_000}

func TestAttachedJobDoesNotWaitForTheLink(t *testing.T) {
	t.Parallel()
	const perTask = 20 * time.Millisecond
	runAttached(t, thinLink, perTask, func(t *testing.T, a *attached) {
		began := time.Now()
		st := a.await(0, "had a result", func(st node.JobStatus) bool { return st.Root.Defined() })
		if took := time.Since(began); took > 12*perTask+300*time.Millisecond || st.State != protocol.StateProvisional || !st.Uncommitted {
			t.Errorf("after %s of virtual time, the job is %+v", took, st)
		}
		a.overwrite() // the user has the result, and may do that
		if st := a.awaitEnd(0); st.Copies != 3 {
			t.Errorf("the result has %d copies", st.Copies)
		}
		a.net.Kill(0)
		a.wantResult(1)
	})
}

func TestAttachedJobOutlivesItsSubmitterOnceCommitted(t *testing.T) {
	t.Parallel()
	runAttached(t, testnet.Link{}, 10*time.Second, func(t *testing.T, a *attached) {
		a.await(1, "was known elsewhere", func(st node.JobStatus) bool { return st.Uncommitted })
		if st := a.await(0, "was committed", func(st node.JobStatus) bool { return !st.Uncommitted }); st.State.Ended() || st.Copies != 3 {
			t.Errorf("the committed job is %+v", st)
		}
		a.net.Kill(0)
		a.overwrite()
		a.wantResult(1)
	})
}

func TestAttachedJobThatLosesItsSubmitter(t *testing.T) {
	t.Parallel()
	runAttached(t, testnet.Link{}, 10*time.Second, func(t *testing.T, a *attached) {
		time.Sleep(time.Second)
		a.net.Kill(0)
		a.await(1, "said what it waits for", func(st node.JobStatus) bool { return st.Uncommitted && strings.Contains(st.Waiting, "went offline") })
		a.must(a.net.Restart(t.Context(), 0, testnet.KeepDisk))
		a.wantFailure(2, "may have run")
	})
}

func TestAttachedJobAndItsInputFile(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(a *attached)
		fails  bool
	}{
		"appended and removed": {change: func(a *attached) {
			f, err := os.OpenFile(a.path, os.O_WRONLY|os.O_APPEND, 0)
			a.must(err)
			_, err = f.WriteString("one more line\n")
			a.must(err)
			a.must(f.Close())
			a.must(os.Remove(a.path))
		}},
		"overwritten": {change: (*attached).overwrite, fails: true},
		"truncated":   {change: func(a *attached) { a.must(os.Truncate(a.path, 1<<20)) }, fails: true},
		"overwritten after Detach": {change: func(a *attached) {
			a.must(a.net.Node(0).Detach(a.t.Context(), a.job))
			a.overwrite()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runAttached(t, testnet.Link{}, 3*time.Second, func(t *testing.T, a *attached) {
				if c.change(a); c.fails {
					a.wantFailure(0, "input changed: "+a.path)
					return
				}
				a.wantResult(0)
			})
		})
	}
}

func TestAttachedJobIsCommittedOnDemand(t *testing.T) {
	t.Parallel()
	for name, demand := range map[string]func(a *attached){
		"by a dependent job": func(a *attached) {
			path, _, _ := numbers(a.t, 1)
			mustSubmit(a.t, a.t.Context(), a.net.Node(1), node.JobSpec{Map: function("copy"), Inputs: []string{path}, After: []protocol.CID{a.job}})
		},
		"by a drain": func(a *attached) {
			_, err := a.net.Node(0).Drain(a.t.Context(), node.DrainOptions{Now: true, Last: true, Stay: true}, nil)
			a.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runAttached(t, testnet.Link{}, 3*time.Second, func(t *testing.T, a *attached) {
				began := time.Now()
				if demand(a); time.Since(began) > 5*time.Second {
					t.Errorf("the commit came after %s of virtual time", time.Since(began))
				}
				a.net.Kill(0)
				a.wantResult(2)
			})
		})
	}
}

// TestAttachedJobOnSockets commits a job in real time, so that the race detector sees it.
func TestAttachedJobOnSockets(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	gated := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		select {
		case <-gate:
			return copyFunc(ctx, in, out, log)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	net, ctx := start(t, testnet.Config{Nodes: 3, Funcs: map[string]node.Func{"copy": gated}})
	a := submitAttached(t, net)
	a.must(net.Node(0).Detach(ctx, a.job))
	a.overwrite()
	a.await(0, "was committed", func(st node.JobStatus) bool { return !st.Uncommitted })
	net.Kill(0)
	close(gate)
	a.wantResult(1)
}

// A stop keeps its time limit and names what is left, and the next start continues.
func TestAttachedJobContinuesAfterAStop(t *testing.T) {
	t.Parallel()
	runAttached(t, thinLink, 10*time.Second, func(t *testing.T, a *attached) {
		st, err := a.net.Node(0).Drain(t.Context(), node.DrainOptions{Now: true, Last: true, Force: true, Stay: true, Timeout: 2 * time.Second}, nil)
		if err != nil || st.Uncommitted != 1 {
			t.Errorf("the drain ended as %+v, %v", st, err)
		}
		a.overwrite()
		a.must(a.net.Restart(t.Context(), 0, testnet.KeepDisk))
		a.wantResult(1)
	})
}

func TestAttachedJobSaysWhyItsInputIsNotCopied(t *testing.T) {
	t.Parallel()
	runAttachedOn(t, testnet.Config{Quotas: map[int]int64{0: 2 << 20}}, time.Minute, func(t *testing.T, a *attached) {
		const why = "storing the inputs of job"
		st := a.await(0, "failed to commit", func(st node.JobStatus) bool { return st.CommitError != "" })
		if !st.Uncommitted || !strings.Contains(st.CommitError, why) || !strings.Contains(st.CommitError, "quota") {
			t.Errorf("the job is %+v", st)
		}
		drained, err := a.net.Node(0).Drain(t.Context(), node.DrainOptions{Now: true, Stay: true}, nil)
		if drained.Uncommitted != 1 || err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("the drain ended as %+v, %v", drained, err)
		}
	})
}

func TestAttachedJobIsCancelledElsewhere(t *testing.T) {
	t.Parallel()
	runAttached(t, testnet.Link{}, 10*time.Second, func(t *testing.T, a *attached) {
		if jobs, err := a.net.Node(1).Jobs(t.Context()); err != nil || len(jobs) != 1 || !jobs[0].Uncommitted {
			t.Errorf("another node lists %+v, %v", jobs, err)
		}
		a.must(a.net.Node(1).Cancel(t.Context(), a.job))
		if st := a.awaitEnd(0); st.State != protocol.StateCancelled {
			t.Errorf("the job is %s", st.State)
		}
	})
}

// TestDrainLeavesOutTheInputOfAFinishedJob overwrites the input, which the result no longer needs.
func TestDrainLeavesOutTheInputOfAFinishedJob(t *testing.T) {
	t.Parallel()
	runAttached(t, thinLink, 20*time.Millisecond, func(t *testing.T, a *attached) {
		a.await(0, "had a result", func(st node.JobStatus) bool { return st.Root.Defined() })
		a.overwrite()
		if st, err := a.net.Node(0).Drain(t.Context(), node.DrainOptions{}, nil); err != nil || st.Short > 0 {
			t.Fatalf("the drain ended with %+v, %v", st, err)
		}
		a.net.Kill(0)
		a.wantResult(1)
	})
}
