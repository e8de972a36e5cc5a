//go:build e2e

package testnet_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// finishApart lets each of two nodes finish a job alone, and returns their roots.
func finishApart(t *testing.T, net *testnet.Net, job protocol.CID) (roots [2]protocol.CID) {
	t.Helper()
	net.Partition([]int{0}, []int{1})
	for i := range roots {
		st := awaitEnd(t, net.Node(i), job)
		if st.State != protocol.StateFinal {
			t.Fatalf("node %d alone has %+v", i, st)
		}
		roots[i] = st.Root
	}
	return roots
}

func meet(t *testing.T, net *testnet.Net) {
	t.Helper()
	net.Heal()
	converge(t, net)
	time.Sleep(time.Minute)
}

func submitLater(t *testing.T, n *node.Node, spec node.JobSpec) protocol.CID {
	spec.Schedule.Begin = time.Now().Add(10 * time.Second)
	return mustSubmit(t, t.Context(), n, spec)
}

func submitAfter(t *testing.T, n *node.Node, name string, dependency protocol.CID) protocol.CID {
	spec := scriptJob(t, shellCommand(name, time.Second))
	spec.After = []protocol.CID{dependency}
	return mustSubmit(t, t.Context(), n, spec)
}

func wantWithheld(t *testing.T, n *node.Node, job protocol.CID, cause protocol.Cause) node.JobStatus {
	t.Helper()
	st := awaitEnd(t, n, job)
	if st.State != protocol.StateFailed || st.Cause != cause || st.Root.Defined() {
		t.Fatalf("%s has %+v, want the cause %q", n.Status().Name, st, cause)
	}
	if _, err := n.Result(t.Context(), job, io.Discard); !errors.Is(err, node.ErrJobFailed) {
		t.Errorf("the result on %s has the error %v", n.Status().Name, err)
	}
	return st
}

func TestConflictKeepsBothResultsUntilOneIsChosen(t *testing.T) {
	t.Parallel()
	for chosen := range 2 {
		for _, names := range [][]string{{"a"}, {"a", "b", "c"}} {
			t.Run(fmt.Sprintf("node %d of %d tasks", chosen, len(names)), func(t *testing.T) {
				var shell virtualShell
				simulate(t, shell.install(testnet.Config{Nodes: 2}), func(t *testing.T, net *testnet.Net) {
					testChoice(t, net, &shell, names, chosen)
				})
			})
		}
	}
}

func testChoice(t *testing.T, net *testnet.Net, shell *virtualShell, names []string, chosen int) {
	ctx := t.Context()
	var commands []string
	for _, name := range names {
		commands = append(commands, shellCommand(name, time.Second))
	}
	job := submitLater(t, net.Node(0), scriptJob(t, commands...))
	roots := finishApart(t, net, job)
	meet(t, net)
	dependent := submitAfter(t, net.Node(0), "next", job)
	for _, i := range net.Alive() {
		noError(t, net.Restart(ctx, i, testnet.KeepDisk))
	}
	time.Sleep(3 * time.Minute)
	collectGarbage(t, net)

	for _, i := range net.Alive() {
		st := wantWithheld(t, net.Node(i), job, protocol.CauseConflict)
		isWrong := func(s protocol.Success) bool { return s.Root != roots[net.Index(s.Node)] }
		if len(st.Conflict) != len(roots) || slices.ContainsFunc(st.Conflict, isWrong) {
			t.Errorf("node %d lists %+v, want the roots %v", i, st.Conflict, roots)
		}
		for _, r := range wantReadableRuns(t, net, i, job, 2*len(names)) {
			if r.Counts {
				t.Errorf("node %d counts the run %+v", i, r)
			}
		}
	}
	if _, err := net.Node(0).Batch().Retry(ctx, job, api.RetrySpec{}); !errors.Is(err, node.ErrInput) {
		t.Errorf("a retry has the error %v", err)
	}
	if st, err := net.Node(0).JobStatus(ctx, dependent); err != nil || st.Executions > 0 || !strings.Contains(st.Waiting, "a choice") {
		t.Fatalf("the dependent has %+v, %v", st, err)
	}

	noError(t, net.Node(0).Choose(ctx, job, roots[chosen]))
	if err := net.Node(0).Choose(ctx, job, roots[1-chosen]); !errors.Is(err, node.ErrInput) {
		t.Errorf("a second choice has the error %v", err)
	}
	var want []shellRun
	for _, name := range names {
		want = append(want, shellRun{name: name, node: chosen})
	}
	wantChosen := func() {
		t.Helper()
		for _, i := range net.Alive() {
			wantSuccess(t, net.Node(i), job, want...)
			for _, r := range wantReadableRuns(t, net, i, job, 2*len(names)) {
				if r.Counts != (net.Index(r.Worker) == chosen) {
					t.Errorf("after the choice, node %d lists the run %+v", i, r)
				}
			}
		}
	}
	wantChosen()
	wantSuccess(t, net.Node(0), dependent, shell.awaitRuns(t, "next", 1)...)

	for _, i := range net.Alive() {
		noError(t, net.Restart(ctx, i, testnet.KeepDisk))
	}
	time.Sleep(3 * time.Minute)
	collectGarbage(t, net)
	wantChosen()
}

func TestEqualOutputsAreNoConflict(t *testing.T) {
	t.Parallel()
	var shell virtualShell
	cfg := shell.install(testnet.Config{Nodes: 2})
	cfg.Shell = func(ctx context.Context, _ int, command string, stdout io.Writer) int {
		return shell.run(ctx, 0, command, stdout)
	}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		job := submitLater(t, net.Node(0), scriptJob(t, shellCommand("a", time.Second), shellCommand("b", time.Second)))
		roots := finishApart(t, net, job)
		meet(t, net)
		if roots[0] == roots[1] {
			t.Fatal("the two reports have the same timings")
		}
		for _, i := range net.Alive() {
			wantSuccess(t, net.Node(i), job, shellRun{name: "a"}, shellRun{name: "b"})
		}
	})
}

// TestDependentOfTheOtherResultIsWithheld lets only one side run two jobs after the one that both finish.
func TestDependentOfTheOtherResultIsWithheld(t *testing.T) {
	t.Parallel()
	for chosen := range 2 {
		t.Run(fmt.Sprint("node ", chosen), func(t *testing.T) {
			var shell virtualShell
			simulate(t, shell.install(testnet.Config{Nodes: 2}), func(t *testing.T, net *testnet.Net) {
				job := submitLater(t, net.Node(0), scriptJob(t, shellCommand("first", time.Second)))
				roots := finishApart(t, net, job)
				second := submitAfter(t, net.Node(0), "second", job)
				third := submitAfter(t, net.Node(0), "third", second)
				wantSuccess(t, net.Node(0), third, shellRun{name: "third"})

				meet(t, net)
				wantWithheld(t, net.Node(1), second, protocol.CauseConflict)
				wantWithheld(t, net.Node(0), third, protocol.CauseConflict)

				noError(t, net.Node(0).Choose(t.Context(), job, roots[chosen]))
				for _, i := range net.Alive() {
					if chosen == 0 {
						wantSuccess(t, net.Node(i), third, shellRun{name: "third"})
					} else {
						wantWithheld(t, net.Node(i), second, protocol.CauseStale)
						wantWithheld(t, net.Node(i), third, protocol.CauseStale)
					}
				}
			})
		})
	}
}

// TestSmallerSideWaits parts the nodes for less than protocol.Grace, just before a script is due.
func TestSmallerSideWaits(t *testing.T) {
	t.Parallel()
	for _, sides := range [][2][]int{{{0}, {1}}, {{0}, {1, 2}}, {{0, 1}, {2, 3}}, {{0, 1}, {2, 3, 4}}} {
		t.Run(fmt.Sprint(sides), func(t *testing.T) {
			var shell virtualShell
			cfg := shell.install(testnet.Config{Nodes: len(sides[0]) + len(sides[1]), Brisk: true})
			simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
				job := submitLater(t, net.Node(0), scriptJob(t, shellCommand("work", time.Second)))
				time.Sleep(time.Second)
				net.Partition(sides[0], sides[1])
				time.Sleep(protocol.Grace - 10*time.Second)
				runs := shell.runs("work")
				if len(runs) != 1 || len(sides[0]) < len(sides[1]) && !slices.Contains(sides[1], runs[0].node) {
					t.Fatalf("the runs are %v, want one on the larger side", runs)
				}

				net.Heal()
				converge(t, net)
				time.Sleep(protocol.Grace)
				for _, i := range net.Alive() {
					wantSuccess(t, net.Node(i), job, shell.runs("work")...)
				}
			})
		})
	}
}

func TestSurvivorOfTwoFinishesItsJobs(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fail  func(*testnet.Net, int)
		limit time.Duration
	}{
		"a power failure": {(*testnet.Net).PowerOff, protocol.Grace + 20*time.Second},
		"a kill":          {(*testnet.Net).Kill, 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			var shell virtualShell
			simulate(t, shell.install(testnet.Config{Nodes: 2}), func(t *testing.T, net *testnet.Net) {
				survivor := 0 // the one that loses a tie
				if net.Node(0).ID() < net.Node(1).ID() {
					survivor = 1
				}
				job := submitLater(t, net.Node(0), scriptJob(t, shellCommand("work", time.Second)))
				began := time.Now()
				c.fail(net, 1-survivor)
				wantSuccess(t, net.Node(survivor), job, shellRun{name: "work", node: survivor})
				if took := time.Since(began); took > c.limit {
					t.Errorf("the job took %v, want at most %v", took, c.limit)
				}
			})
		})
	}
}

// TestItemsConflictOnlyOverTheContentOfFiles has a function that writes the records of a Python task.
func TestItemsConflictOnlyOverTheContentOfFiles(t *testing.T) {
	t.Parallel()
	for _, contentDiffers := range []bool{false, true} {
		t.Run(fmt.Sprint("content differs: ", contentDiffers), func(t *testing.T) {
			var runs atomic.Int64
			write := func(_ context.Context, _ io.Reader, out, _ io.Writer) error {
				run, data := runs.Add(1), "YQ=="
				if contentDiffers {
					data = fmt.Sprint("YQ", run, "=")
				}
				const records = `{"file":"a","offset":0,"data":%q,"modified_ns":%d,"executable":false}` + "\n" + `{"item":0,"value":1}` + "\n"
				_, err := fmt.Fprintf(out, records, data, run)
				return err
			}
			simulate(t, testnet.Config{Nodes: 2, Funcs: map[string]node.Func{"write": write}}, func(t *testing.T, net *testnet.Net) {
				path, _, _ := numbers(t, 1)
				job := submitLater(t, net.Node(0), node.JobSpec{Map: function("write"), Inputs: []string{path}, Items: 1})
				if roots := finishApart(t, net, job); roots[0] == roots[1] {
					t.Fatal("the two files have the same time")
				}
				meet(t, net)
				for _, i := range net.Alive() {
					if contentDiffers {
						wantWithheld(t, net.Node(i), job, protocol.CauseConflict)
					} else {
						finish(t, t.Context(), net.Node(i), job)
					}
				}
			})
		})
	}
}
