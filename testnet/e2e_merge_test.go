//go:build e2e

package testnet_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// hasFailure reports whether a status shows a failure of its job or of one of its commands.
func hasFailure(st node.JobStatus) bool {
	return st.State == protocol.StateFailed || st.CommandsFailed > 0
}

// without returns the running nodes that are not among some.
func without(net *testnet.Net, some ...int) []int {
	return slices.DeleteFunc(net.Alive(), func(i int) bool { return slices.Contains(some, i) })
}

// collectGarbage frees all blocks that only a lease or a recent read protects.
func collectGarbage(t *testing.T, net *testnet.Net) {
	t.Helper()
	for range 3 { // a block that was read survives one collection
		for _, i := range net.Alive() {
			//lint:ignore SA1019 leases must expire before collection can free blocks
			net.Node(i).EndLeases()
		}
		collectAll(t, t.Context(), net)
	}
}

// wantReadableRuns checks that a node lists n runs of a job, and can read the report of each.
func wantReadableRuns(t *testing.T, net *testnet.Net, at int, job protocol.CID, n int) []api.JobRun {
	t.Helper()
	runs, err := net.Node(at).Runs(t.Context(), job)
	if err != nil || len(runs) != n {
		t.Fatalf("node %d lists the runs %+v, want %d: %v", at, runs, n, err)
	}
	for _, r := range runs {
		var report bytes.Buffer
		if err := net.Node(at).Cat(t.Context(), r.Result, &report); err != nil {
			t.Errorf("node %d cannot read the result of %+v: %v", at, r, err)
			continue
		}
		stdout, failed := parseReports(t, &report)
		fromWorker := strings.Contains(stdout, fmt.Sprintf(" on node %d\n", net.Index(r.Worker)))
		if !fromWorker || (failed == 0) != (r.State == api.RunSucceeded) {
			t.Errorf("the result of %+v has %d failures and the output %.30q", r, failed, stdout)
		}
	}
	return runs
}

// TestArrayMergesTaskByTask lets each side of a partition fail the tasks that succeed on the other.
func TestArrayMergesTaskByTask(t *testing.T) {
	t.Parallel()
	const loner = 2
	names := []string{"loner-a", "others-a", "loner-b", "others-b"} // after the side on which they succeed
	for name, meanwhile := range map[string]func(*testing.T, *testnet.Net){
		"in memory": func(*testing.T, *testnet.Net) {},
		"archived":  func(t *testing.T, net *testnet.Net) { displaceEndedJobs(t, net.Node(0), net.Node(loner)) },
		"restarted": func(t *testing.T, net *testnet.Net) {
			for _, i := range net.Alive() {
				noError(t, net.Restart(t.Context(), i, testnet.KeepDisk))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			var shell virtualShell
			shell.failIf(func(name string, at int) bool { return strings.HasPrefix(name, "loner") != (at == loner) })
			cfg := testnet.Config{Nodes: 3, Slots: len(names), Funcs: map[string]node.Func{"copy": copyFunc}}
			simulate(t, shell.install(cfg), func(t *testing.T, net *testnet.Net) {
				var commands []string
				for _, name := range names {
					commands = append(commands, shellCommand(name, time.Second))
				}
				spec := scriptJob(t, commands...)
				spec.Schedule.Begin = time.Now().Add(10 * time.Second)
				job := mustSubmit(t, t.Context(), net.Node(0), spec)

				net.Partition(without(net, loner), []int{loner})
				var voidRoots []protocol.CID
				for _, i := range []int{0, loner} {
					st := awaitEnd(t, net.Node(i), job)
					if st.State != protocol.StateFinal || st.CommandsFailed != len(names)/2 {
						t.Fatalf("on the side of node %d, the job has ended as %+v", i, st)
					}
					voidRoots = append(voidRoots, st.Root)
				}
				meanwhile(t, net)
				time.Sleep(2 * time.Minute) // until no record is resent
				collectGarbage(t, net)

				net.Heal()
				converge(t, net)
				time.Sleep(time.Minute) // without a query, which would load the job
				collectGarbage(t, net)

				var successes []shellRun
				for _, name := range names {
					runs := shell.runs(name)
					if len(runs) != 2 {
						t.Fatalf("%s has the runs %v, want one on each side", name, runs)
					}
					successes = append(successes, slices.DeleteFunc(runs, func(r shellRun) bool { return shell.fails(name, r.node) })...)
				}
				root := awaitEnd(t, net.Node(0), job).Root
				for _, i := range net.Alive() {
					if st := wantSuccess(t, net.Node(i), job, successes...); st.Root != root || slices.Contains(voidRoots, root) {
						t.Errorf("node %d has the root %s, node 0 has %s, and the sides had %s", i, st.Root, root, voidRoots)
					}
					for _, r := range wantReadableRuns(t, net, i, job, 2*len(names)) {
						if r.Counts != (r.State == api.RunSucceeded) {
							t.Errorf("node %d lists the run %+v", i, r)
						}
					}
				}
			})
		})
	}
}

// displaceEndedJobs runs more jobs from each of some nodes than a node keeps in memory once they have ended.
func displaceEndedJobs(t *testing.T, nodes ...*node.Node) {
	t.Helper()
	const jobs = 70
	input := tempFile(t, []byte("line\n"))
	for _, n := range nodes {
		for range jobs {
			awaitEnd(t, n, mustSubmit(t, t.Context(), n, node.JobSpec{Map: function("copy"), Inputs: []string{input}}))
		}
	}
}

// watchForFailure waits for a job and follows it on a node. The result waits for both, and fails the test if either
// has shown a failure.
func watchForFailure(t *testing.T, n *node.Node, job protocol.CID) (wait func()) {
	var waiters sync.WaitGroup
	waiters.Go(func() {
		check := func(st node.JobStatus) {
			if hasFailure(st) {
				t.Errorf("Wait has shown a failure: %+v", st)
			}
		}
		st, err := n.Wait(t.Context(), job, check)
		check(st)
		if err != nil {
			t.Errorf("Wait: %v", err)
		}
	})
	waiters.Go(func() {
		var tasks []node.TaskDone
		st, err := n.Follow(t.Context(), job, "", func(d node.TaskDone) error {
			tasks = append(tasks, d)
			return nil
		})
		if err != nil || len(tasks) != 1 || tasks[0].Failed != "" || hasFailure(st) {
			t.Errorf("Follow has delivered %+v, and returned %+v, %v", tasks, st, err)
			return
		}
		var report bytes.Buffer
		if err := n.Cat(t.Context(), tasks[0].Result, &report); err != nil {
			t.Errorf("reading what Follow has delivered: %v", err)
			return
		}
		if end, err := shellcmd.ReadReport(bufio.NewReader(&report), shellcmd.Sink{}); err != nil || end.Failed() {
			t.Errorf("Follow has delivered a run that ended as %+v, %v", end, err)
		}
	})
	t.Cleanup(waiters.Wait)
	return waiters.Wait
}

// TestLiveRunOutlivesVerdict cuts off the node of a run, until the others have given up its job and the job that
// waits for it. They give up a command within seconds, so its connections survive and deliver what they held back.
func TestLiveRunOutlivesVerdict(t *testing.T) {
	t.Parallel()
	command := shellCommand("work", 2*time.Minute)
	for name, specOf := range map[string]func(*testing.T) node.JobSpec{
		"script":  func(t *testing.T) node.JobSpec { return scriptJob(t, command) },
		"command": func(t *testing.T) node.JobSpec { return commandsJob(t, command) },
		"once": func(t *testing.T) node.JobSpec {
			spec := commandsJob(t, command)
			spec.Policy.Once = true
			return spec
		},
	} {
		t.Run(name, func(t *testing.T) {
			var shell virtualShell
			simulate(t, shell.install(testnet.Config{Nodes: 3}), func(t *testing.T, net *testnet.Net) {
				time.Sleep(time.Second)
				job := mustSubmit(t, t.Context(), net.Node(0), specOf(t))
				next := scriptJob(t, shellCommand("next", time.Second))
				next.After = []protocol.CID{job}
				dependent := mustSubmit(t, t.Context(), net.Node(0), next)

				worker := shell.awaitRuns(t, "work", 1)[0].node
				others := without(net, worker)
				awaitWaiters := watchForFailure(t, net.Node(worker), job)
				shell.failIf(func(name string, _ int) bool { return name == "work" })
				net.Partition(others, []int{worker})
				wantFailure(t, net.Node(others[0]), job)
				wantFailure(t, net.Node(others[0]), dependent)
				before := shell.runs("work")
				if !before[0].ended.IsZero() {
					t.Fatalf("the run has ended before the meeting: %v", before[0])
				}

				net.Heal()
				converge(t, net)
				within(t, 10*time.Second, "the job is open again", func() bool { return hasReopened(t, net.Node(others[0]), job) })
				awaitWaiters()

				runs := shell.runs("work")
				if len(runs) != len(before) || runs[0].stopped {
					t.Fatalf("the runs were %v at the meeting, and are now %v", before, runs)
				}
				st := awaitEnd(t, net.Node(0), dependent)
				followers := shell.runs("next")
				if len(followers) != 1 || followers[0].began.Before(runs[0].ended) {
					t.Fatalf("the dependent has the runs %v, after %v; it is %s: %s", followers, runs[0], st.State, st.Error)
				}
				for _, i := range net.Alive() {
					wantSuccess(t, net.Node(i), job, runs[0])
					wantSuccess(t, net.Node(i), dependent, followers[0])
				}
			})
		})
	}
}

func wantFailure(t *testing.T, n *node.Node, job protocol.CID) {
	t.Helper()
	if st := awaitEnd(t, n, job); !hasFailure(st) {
		t.Fatalf("a job that should fail has ended as %+v", st)
	}
}

func hasReopened(t *testing.T, n *node.Node, job protocol.CID) bool {
	st, err := n.JobStatus(t.Context(), job)
	return err == nil && !st.State.Ended() && st.Reopened != ""
}

// TestRanksOutliveVerdict starts a script with two ranks on each side of a partition, and lets one attempt fail. It
// takes real time, because each rank listens on a socket.
func TestRanksOutliveVerdict(t *testing.T) {
	t.Parallel()
	healthy, failing := []int{0, 1}, []int{2, 3}
	var shell virtualShell
	shell.failIf(func(_ string, at int) bool { return slices.Contains(failing, at) })
	finish := make(chan struct{})
	cfg := shell.install(testnet.Config{Nodes: 4})
	cfg.Shell = func(ctx context.Context, at int, command string, stdout io.Writer) int {
		status := shell.run(ctx, at, command, stdout)
		if status == 0 {
			lifetime.Await(ctx, finish)
		}
		return status
	}
	net, ctx := start(t, cfg)

	for _, i := range net.Alive() {
		noError(t, net.Node(i).Pause(ctx, 0))
	}
	spec := scriptJob(t, shellCommand("rank", 0))
	spec.Ranks = protocol.Ranks{Nodes: 2, HostNetwork: true}
	job := mustSubmit(t, ctx, net.Node(0), spec)
	net.Partition(healthy, failing)
	for _, i := range net.Alive() {
		noError(t, net.Node(i).Resume(ctx))
	}

	healthyRuns := func() []shellRun {
		return slices.DeleteFunc(shell.runs("rank"), func(r shellRun) bool { return slices.Contains(failing, r.node) })
	}
	const afterHold = protocol.Grace + time.Minute // one of two equal halves waits for the other
	within(t, afterHold, "the healthy ranks run", func() bool { return len(healthyRuns()) == len(healthy) })
	awaitWaiters := watchForFailure(t, net.Node(healthy[0]), job)
	within(t, afterHold, "the other attempt has ended the job", func() bool {
		st, err := net.Node(failing[0]).JobStatus(ctx, job)
		return err == nil && st.State.Ended() && hasFailure(st)
	})

	net.Heal()
	converge(t, net)
	eventually(t, "the job is open again", func() bool { return hasReopened(t, net.Node(failing[0]), job) })
	close(finish)
	awaitWaiters()

	runs := healthyRuns()
	if len(runs) != len(healthy) {
		t.Fatalf("the healthy nodes have the runs %v, want one each", runs)
	}
	counted, err := net.Node(0).Runs(ctx, job)
	noError(t, err)
	ledByFirst := func(r api.JobRun) bool { return r.Counts && net.Index(r.Worker) == runs[0].node }
	if !slices.ContainsFunc(counted, ledByFirst) { // the result has the ranks in their order
		slices.Reverse(runs)
	}
	for _, i := range net.Alive() {
		wantSuccess(t, net.Node(i), job, runs...)
	}
}

// TestOneOfTwoLiveRunsStops keeps a script's node away until the others have started the script again.
func TestOneOfTwoLiveRunsStops(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		leave, meet   func(net *testnet.Net, i int)
		winner, loser int // in the order of their starts
	}{
		"the older goes on": {
			leave:  func(net *testnet.Net, i int) { net.Partition(without(net, i), []int{i}) },
			meet:   func(net *testnet.Net, _ int) { net.Heal() },
			winner: 0, loser: 1,
		},
		"unless it has slept": {leave: (*testnet.Net).Suspend, meet: (*testnet.Net).Resume, winner: 1, loser: 0},
	} {
		t.Run(name, func(t *testing.T) {
			var shell virtualShell
			simulate(t, shell.install(testnet.Config{Nodes: 3}), func(t *testing.T, net *testnet.Net) {
				job := mustSubmit(t, t.Context(), net.Node(0), scriptJob(t, shellCommand("work", 3*time.Minute)))
				first := shell.awaitRuns(t, "work", 1)[0].node
				time.Sleep(time.Second)
				c.leave(net, first)
				shell.awaitRuns(t, "work", 2)
				time.Sleep(10 * time.Second)

				c.meet(net, first)
				converge(t, net)
				within(t, 10*time.Second, "a run has stopped", func() bool {
					return slices.ContainsFunc(shell.runs("work"), func(r shellRun) bool { return r.stopped })
				})

				awaitEnd(t, net.Node(first), job)
				runs := shell.runs("work")
				if len(runs) != 2 || runs[c.winner].stopped || !runs[c.loser].stopped {
					t.Fatalf("the runs are %v", runs)
				}
				collectGarbage(t, net)
				for _, i := range net.Alive() {
					wantSuccess(t, net.Node(i), job, runs[c.winner])
					for _, r := range wantReadableRuns(t, net, i, job, 2) {
						if lost := net.Index(r.Worker) == runs[c.loser].node; lost != (r.State == api.RunSuperseded) {
							t.Errorf("node %d lists the run %+v", i, r)
						}
					}
				}
			})
		})
	}
}
