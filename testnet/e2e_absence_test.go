//go:build e2e

package testnet_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// lastRuns returns the latest run of each of some commands.
func lastRuns(t *testing.T, shell *virtualShell, names ...string) (last []shellRun) {
	t.Helper()
	for _, name := range names {
		runs := shell.awaitRuns(t, name, 1)
		last = append(last, runs[len(runs)-1])
	}
	return last
}

// TestLoneSurvivorFinishesJobs powers off two of three nodes while jobs of each kind run.
func TestLoneSurvivorFinishesJobs(t *testing.T) {
	t.Parallel()
	const (
		survivor = 2
		takes    = 10 * time.Second
		// spare covers the detection of the failure, the takeover and the runs.
		spare = 50 * time.Second
	)
	for name, c := range map[string]struct {
		portable map[int]bool
		restarts bool
		waits    time.Duration
	}{
		"stays up":                 {waits: protocol.Grace}, // for the script's claim
		"restarts":                 {restarts: true, waits: protocol.Grace},
		"restarts without laptops": {restarts: true, portable: map[int]bool{0: true, 1: true}},
	} {
		t.Run(name, func(t *testing.T) {
			var shell virtualShell
			cfg := testnet.Config{Nodes: 3, Slots: 4, Portable: c.portable, Funcs: map[string]node.Func{"slow": slowCopy}}
			simulate(t, shell.install(cfg), func(t *testing.T, net *testnet.Net) {
				ctx := t.Context()
				time.Sleep(time.Second)
				path, text, split := numbers(t, 24)
				script := mustSubmit(t, ctx, net.Node(0), scriptJob(t, shellCommand("script", takes)))
				shell.awaitRuns(t, "script", 1)
				commands := mustSubmit(t, ctx, net.Node(0), commandsJob(t, shellCommand("a", takes), shellCommand("b", takes), shellCommand("c", takes)))
				dataflow := mustSubmit(t, ctx, net.Node(0), node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split})

				net.PowerOff(0)
				net.PowerOff(1)
				lost := time.Now()
				if c.restarts {
					noError(t, net.Restart(ctx, survivor, testnet.KeepDisk))
				}

				n := net.Node(survivor)
				for _, job := range []protocol.CID{script, commands, dataflow} {
					awaitEnd(t, n, job)
				}
				if took := time.Since(lost); took > c.waits+spare {
					t.Errorf("the jobs have ended after %s, want at most %s", took, c.waits+spare)
				}
				wantSuccess(t, n, script, lastRuns(t, &shell, "script")...)
				wantSuccess(t, n, commands, lastRuns(t, &shell, "a", "b", "c")...)
				var result bytes.Buffer
				if _, err := n.Result(ctx, dataflow, &result); err != nil || result.String() != text {
					t.Errorf("the result of the dataflow is %q, %v", &result, err)
				}
			})
		})
	}
}

// TestTakeOver follows a script on a laptop whose server comes and goes.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	const server, laptop = 0, 1
	var shell virtualShell
	cfg, _ := labConfig(1, 1)
	simulate(t, shell.install(cfg), func(t *testing.T, net *testnet.Net) {
		ctx := t.Context()
		time.Sleep(time.Second)
		job := mustSubmit(t, ctx, net.Node(laptop), scriptJob(t, shellCommand("script", 3*time.Minute)))
		status := func(i int) node.JobStatus {
			st, err := net.Node(i).JobStatus(ctx, job)
			noError(t, err)
			return st
		}
		wantRuns := func(when string, nodes ...int) {
			t.Helper()
			runs := shell.awaitRuns(t, "script", len(nodes))
			if !slices.EqualFunc(runs, nodes, func(r shellRun, i int) bool { return r.node == i }) {
				t.Fatalf("%s, the runs are %v, want them on the nodes %v", when, runs, nodes)
			}
		}
		wantHeld := func(when string) {
			t.Helper()
			time.Sleep(2 * protocol.Grace)
			if st := status(laptop); st.Cause != protocol.CauseAway || st.TakenOver {
				t.Fatalf("%s, the job is not held: %+v", when, st)
			}
		}

		wantRuns("at first", server)
		for _, i := range []int{server, laptop} {
			if err := net.Node(i).TakeOver(ctx, job); !errors.Is(err, node.ErrInput) {
				t.Errorf("a takeover by node %d, while the server is there: %v", i, err)
			}
		}
		net.PowerOff(server)
		wantHeld("without the server")
		wantRuns("without the server", server)

		noError(t, net.Node(laptop).TakeOver(ctx, job))
		wantRuns("after the takeover", server, laptop)
		noError(t, net.Restart(ctx, laptop, testnet.KeepDisk))
		wantRuns("after a restart", server, laptop, laptop)
		if !status(laptop).TakenOver {
			t.Error("the restart has ended the takeover")
		}

		noError(t, net.Restart(ctx, server, testnet.KeepDisk))
		converge(t, net)
		within(t, 15*time.Second, "the takeover has ended", func() bool { return !status(laptop).TakenOver && !status(server).TakenOver })
		time.Sleep(15 * time.Second)
		wantRuns("after the meeting", server, laptop, laptop)
		if run := lastRuns(t, &shell, "script")[0]; run.stopped {
			t.Fatalf("the meeting has stopped the only run: %v", run)
		}

		net.PowerOff(server)
		noError(t, net.Restart(ctx, laptop, testnet.KeepDisk))
		wantHeld("without the server again")
		wantRuns("without the server again", server, laptop, laptop)

		noError(t, net.Restart(ctx, server, testnet.KeepDisk))
		wantRuns("in the end", server, laptop, laptop, server)
		wantSuccess(t, net.Node(laptop), job, lastRuns(t, &shell, "script")...)
	})
}
