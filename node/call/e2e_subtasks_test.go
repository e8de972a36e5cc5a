//go:build e2e

package call_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

func TestRecursionOnFiftyNodes(t *testing.T) {
	needs.Time(t, "it simulates 50 nodes")
	r := newTree(napSecond)
	simulate(t, 50, []call.Definition{r}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		began := time.Now()
		got := must(run(ctx, r.Func, net.Node(0), branch{Height: 5}))(t)
		t.Logf("%d calls on %d nodes in %v", r.calls.Load(), r.leaves.distinctNodes(0), time.Since(began))
		if got != leafSum || r.leaves.distinctNodes(0) < 40 {
			t.Errorf("the sum is %d", got)
		}

		job := must(r.Submit(ctx, net.Node(0), branch{Height: 5}))(t)
		time.Sleep(2 * time.Second)
		for i := range 10 {
			net.Kill(5 * i)
		}
		if got := must(r.Job(net.Node(1), job.ID).Wait(ctx))(t); got != leafSum {
			t.Errorf("after ten kills, the sum is %d", got)
		}
	})
}

func TestRecursionOutlivesNodes(t *testing.T) {
	r := newTree(napSecond)
	simulate(t, 6, []call.Definition{r}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		job := must(r.Submit(ctx, net.Node(0), branch{Height: 3}))(t)
		time.Sleep(2 * time.Second)
		net.Kill(0)
		net.Hang(1)
		if got := must(r.Job(net.Node(2), job.ID).Wait(ctx))(t); got != 27*26/2 {
			t.Errorf("the sum is %d", got)
		}
	})
}

// TestParentsAndChildren pairs each way to run a parent with each way to run its child.
func TestParentsAndChildren(t *testing.T) {
	gpu := protocol.Require{MilliGPUs: protocol.WholeGPU}
	const endless, needsGPU = -1, -2
	for name, waitForChild := range waits {
		t.Run(name, func(t *testing.T) {
			var running atomic.Int64
			child := call.Define("child@1", func(ctx context.Context, x int) (int, error) {
				running.Add(1)
				defer running.Add(-1)
				if x == endless {
					return 0, nap(ctx, time.Hour)
				}
				return x + 1, nap(ctx, 100*time.Millisecond)
			})
			parent := call.Define("parent@1", func(ctx context.Context, x int) (int, error) {
				if x == needsGPU {
					return waitForChild(ctx, child, x, gpu)
				}
				return waitForChild(ctx, child, x, protocol.Require{})
			})
			cfg := testnet.Config{Nodes: 1, Funcs: call.Funcs(parent, child), GPUs: map[int][]protocol.GPU{0: {{ID: "0"}}}}
			simulateWith(t, cfg, func(t *testing.T, ctx context.Context, net *testnet.Net) {
				n := net.Node(0)
				var jobs []*call.Job[int]
				for i := range 40 { // more than may wait at once
					jobs = append(jobs, must(parent.Submit(ctx, n, i))(t))
				}
				for i, job := range jobs {
					if got := must(job.Wait(ctx))(t); got != i+1 {
						t.Errorf("parent %d gives %d", i, got)
					}
				}
				if got := must(parent.Map(ctx, n, upTo(3)))(t); !slices.Equal(got, []int{1, 2, 3}) {
					t.Errorf("the map gives %v", got)
				}

				job := must(parent.Submit(ctx, n, endless))(t)
				waitFor(t, ctx, "the child runs", func() bool { return running.Load() == 1 })
				if err := job.Cancel(ctx); err != nil {
					t.Fatal(err)
				}
				waitFor(t, ctx, "canceling a job has stopped its child", func() bool { return running.Load() == 0 })
				brief, cancel := context.WithCancel(ctx) // a timeout would spare a child that is a job
				time.AfterFunc(5*time.Second, cancel)
				if _, err := parent.Map(brief, n, []int{endless}); !errors.Is(err, context.Canceled) {
					t.Errorf("an endless map gives %v", err)
				}
				waitFor(t, ctx, "canceling a map has stopped its child", func() bool { return running.Load() == 0 })

				if got := must(run(ctx, parent, n, needsGPU))(t); got != needsGPU+1 {
					t.Errorf("a child with the GPU gives %d", got)
				}
				_, inJob := run(ctx, parent, n, needsGPU, call.Require(gpu), call.Tries(1))
				_, inMap := parent.Map(ctx, n, []int{needsGPU}, call.Require(gpu), call.Tries(1))
				for _, err := range []error{inJob, inMap} {
					if err == nil || !strings.Contains(err.Error(), "needs the GPUs of node-00, which the tasks that wait for it hold") {
						t.Errorf("a child that needs its parent's GPU: %v", err)
					}
				}
			})
		})
	}
}

// TestWaitingTaskIsNoStraggler runs a job of which one task waits long for a subtask, beside idle nodes.
func TestWaitingTaskIsNoStraggler(t *testing.T) {
	var runs tally
	slow := call.Define("slow@1", func(ctx context.Context, x int) (int, error) { return x, nap(ctx, time.Minute) })
	parent := call.Define("parent@1", func(ctx context.Context, x int) (int, error) {
		if runs.add(ctx, x); x > 0 {
			return x, nap(ctx, 100*time.Millisecond)
		}
		return only(slow.Map(ctx, call.Node(ctx), []int{x}))
	})
	simulate(t, 4, []call.Definition{parent, slow}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		n := net.Node(0)
		input, release, err := n.Lend(ctx, strings.NewReader("0\n1\n2\n3\n4\n5\n"))
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		spec := node.JobSpec{Map: node.ProgramSpec{Kind: protocol.Func, Func: "parent@1"}, Inputs: []string{input.String()}, Split: 2}
		st := must(n.Wait(ctx, must(n.Submit(ctx, spec, nil))(t), nil))(t)
		must(parent.Map(ctx, n, upTo(6)))(t)
		if st.State != protocol.StateFinal || runs.runs(0) != 2 {
			t.Errorf("the job is %s; it and a map have run the parent %d times", st.State, runs.runs(0))
		}
	})
}
