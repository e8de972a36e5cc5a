package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/localtest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func TestMain(m *testing.M) {
	testscript.Main(suite{m}, map[string]func(){"meshnode": main})
}

// suite runs all tests with a shared temporary directory.
type suite struct{ m *testing.M }

// Run implements testscript.TestingM.
func (s suite) Run() int {
	needs.Parallel(4)
	dir, err := os.MkdirTemp("", "meshnode-test-")
	if err == nil {
		err = os.Setenv("MESHNODE_TEST_SHARED", dir) // read by the tests of package main_test
	}
	if err == nil {
		err = os.Setenv(config.NoBatteryVariable, "1")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	status := s.m.Run()
	_ = os.RemoveAll(dir)
	return status
}

// TestScripts runs the scripts in testdata/script, without a node or against a fake one.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("MESHNODE_DIR", filepath.Join(env.WorkDir, "home"))
			env.Setenv(config.NoBatteryVariable, "1")
			env.Setenv("TZ", "UTC")
			env.Values[sceneKey{}] = &scene{}
			env.Setenv("JOB", localtest.Job().String())
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"status":    exitsWith,
			"node":      startFake,
			"interrupt": interrupted,
			"spec":      checkSpec,
			"drained":   checkDrain,
			"fields":    checkFields,
		},
	})
}

// exitsWith implements "status N COMMAND ARGS...", which runs a command that must exit with N.
func exitsWith(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: status N COMMAND ARGS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	err = ts.Exec(args[1], args[2:]...)
	got := 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		got = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if got != want {
		ts.Fatalf("exit status %d, want %d", got, want)
	}
}

// scene holds the fake node of a running script.
type scene struct{ node *localtest.Node }

type sceneKey struct{}

const (
	firstPeer  = "12D3KooWHHzSeKaY8xuZVzkLbKFfvNgPPeKhFBGrMbNzbm5akpqu"
	secondPeer = "12D3KooWEqwTBN3GE4vT6DWZiKpq24UtSBmhhwM73vg7SfTjYWaF"
)

// startFake implements "node SCENARIO", which serves a fake node in $MESHNODE_DIR until the script
// ends.
func startFake(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: node SCENARIO")
	}
	n := scenario(ts, args[0])
	ts.Value(sceneKey{}).(*scene).node = n
	s, err := localapi.Listen(ts.Getenv("MESHNODE_DIR"), n.Handler(), nil)
	ts.Check(err)
	ran := make(chan error, 1)
	go func() { ran <- s.Run(context.Background()) }()
	ts.Defer(func() { ts.Check(errors.Join(s.Close(), <-ran)) })
}

// scenario returns a fake node with one job, set up for the named scenario.
func scenario(ts *testscript.TestScript, name string) *localtest.Node {
	first, err := peer.Decode(firstPeer)
	ts.Check(err)
	second, err := peer.Decode(secondPeer)
	ts.Check(err)
	n := localtest.New(first)
	n.State.Peers, n.State.Bytes, n.State.Blocks = 1, 3<<20, 3
	n.Members = append(n.Members, node.Peer{ID: second, Name: "b\x1b[31m", State: node.Suspect, Doubt: "probes",
		Load: 1.5, Running: 4, Queued: 2, Slots: 4, Version: "v1", Addrs: []string{"/ip4/127.0.0.1/tcp/2"},
		Kinds: []protocol.ProgramKind{protocol.Wasm}, Memory: 1 << 30, FreeMemory: 1 << 29, FreeDisk: 2 << 30, Blocks: 3, Bytes: 3 << 20, Latency: 0.0012})
	n.Entries = []node.LogEntry{
		{Task: "0/0", Stage: "map", Worker: first, Took: time.Second, Log: "hello"},
		{Task: "0/1", Stage: "map", Worker: second, Took: 1500 * time.Millisecond, Failed: "exit status 3", Log: "because\n"},
	}
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	ended := began.Add(2 * time.Second)
	st := node.JobStatus{
		Job: localtest.Job(), Name: "echo", State: protocol.StateFinal, Total: 2, Done: 2, Executions: 3, Root: localtest.Job(),
		Stewards: []peer.ID{second, first}, Workers: map[peer.ID]int{first: 1, second: 1}, Submitter: first, Copies: 2,
		Started: &began, Finished: &ended, InputBytes: 2 << 20, BytesDone: 2 << 20, Parts: 2,
	}
	running := st
	running.State, running.Done, running.Running, running.Finished = protocol.StateRunning, 1, 1, nil
	n.Output, n.PartFiles = []byte("a\t1\n"), [][]byte{[]byte("a\t1\n"), nil}
	n.Counted = []node.Counter{{Group: "lines", Name: "bad", Value: 3}, {Group: "lines", Name: "good\x1b", Value: 5}, {Group: "words", Name: "all", Value: -1}}
	switch name {
	case "final":
	case "planned":
		n.Planned = plannedJob(first, second)
	case "well":
		n.Found = []node.Finding{{Check: "peers", Level: node.LevelOK, Text: "2 other members alive and reached"}, {
			Check: "port", Level: node.LevelWarn, Text: "odd\x1b[31m", Hint: "restart it with: meshnode start",
		}}
	case "ill":
		n.Found = []node.Finding{
			{Check: "peers", Level: node.LevelBad, Text: "nobody can be reached", Hint: "start one of them (meshnode start), or invite with: meshnode invite"},
			{Check: "certificate", Level: node.LevelOK, Text: "good until 2031-01-01"},
		}
	case "special":
		until := ended.Add(time.Hour)
		st.CopiesWanted, st.Mode, st.Require = 9, protocol.Strict, protocol.Require{Cores: 2, Memory: 3 << 29, Labels: []string{"gpu"}}
		st.Policy, st.RunUntil = protocol.Policy{Strategy: protocol.AtRandom, Queue: protocol.ByPriority, Priority: 5, Retries: 9}, &until
		st.State, st.Ambiguous, st.Distrusted = protocol.StateProvisional, true, []peer.ID{second}
		n.Members[1].Labels = []string{"gpu", "zone=attic"}
	case "provisional":
		st.State, n.Partial = protocol.StateProvisional, true
		st.Root = n.Store(n.Output)
	case "call":
		st.Call, n.Output = &node.CallStatus{}, []byte(`{"sum":3}`+"\n")
	case "foreign":
		st.Submitter = second
	case "lost part":
		st.State = protocol.StateProvisional
	case "failed":
		st.State, st.Error = protocol.StateFailed, "task 0/1 failed on node "+firstPeer+": exit status 3\nbecause\n"
	case "hostile":
		st.State, st.Error = protocol.StateFailed, "first\x1b[2J\nsecond\x1b]0;title\a"
	case "cancelled":
		st.State = protocol.StateCancelled
	case "stories":
		n.Stories = explanations(first, second, running, st)
	case "ended":
		n.Errs["Cancel"] = fmt.Errorf("%w: it is final, and stays so", node.ErrEnded)
		n.Errs["Cat"] = cause.Mark(fmt.Errorf("%w: %s is a folder; fetch it with get", node.ErrInput, localtest.Job()), cause.ErrDirectoryCID)
		n.Members[1].State, n.State.Away = node.Dead, 1
	case "no admin":
		n.Errs["Invite"] = fmt.Errorf("%w; no live member of its region default may", node.ErrNotAdmin)
	case "hangs":
		n.Hangs["Wait"] = true
	case "hangs at submit":
		n.Hangs["Submit"] = true
	case "undrained":
		n.Errs["Drain"] = fmt.Errorf("%w: 1 of the 2 files and results here are not held by enough other nodes: node %s: the disk is full",
			node.ErrNotDrained, first)
	case "hangs at drain":
		n.Hangs["Drain"] = true
	case "chores":
		n.Dones = []node.TaskDone{{Index: 1, Worker: second, Content: commandReport(1, "clean\n", 0)}, {
			Index: 0, Worker: first, Content: commandReport(2, "broken\n", 3),
		}}
		st.Commands, n.Output = true, slices.Concat(commandReport(1, "broken\n", 3, "made/x"), commandReport(2, "clean\n", 0, "made/y"))
	case "away", "silent", "met":
		st = partitioned(n, name, st)
	case "hangs at chores":
		n.Hangs["Follow"] = true
	case "broken":
		n.Errs["Result"] = fmt.Errorf("%w: block x of the result", node.ErrNotFound)
	case "unfinished":
		n.Output, n.Errs["Result"] = nil, node.ErrNotFinished
	case "incapable":
		err := fmt.Errorf("%w: stage \"map\": node %s: it lacks the label \"gpu\" (start it with --label)", node.ErrNoCapableNode, first)
		n.Errs["Submit"] = protocol.WithLacks(err, protocol.LackLabel)
	default:
		ts.Fatalf("unknown scenario %q", name)
	}
	n.Seen = []node.JobStatus{running, st}
	return n
}

// plannedJob returns a plan that uses every feature of the output.
func plannedJob(first, second peer.ID) node.Plan {
	return node.Plan{
		Tasks: 6, Bytes: 3 << 10, Copies: 2, Mode: protocol.Strict, Unable: "stage \"words\": node " + first.String() + ": exec is not allowed",
		Lacks: []protocol.Lack{protocol.LackExec},
		Stages: []node.PlannedStage{
			{Name: "words", Kind: protocol.MapStage, Tasks: 3, Inputs: []int{0, 1}, Bytes: 3 << 10, Partitions: 2, Combine: "distinct",
				Steps: []string{"exec:tr ' ' '\x1b'", `keys {"options":["-n"],"bare":true,"partition":0}`, `head {"n":10,"format":""}`}},
			{Name: "once", Kind: protocol.ReduceStage, Tasks: 2, From: []int{0}, Beside: []int{0}},
			{Name: "concat", Kind: protocol.ConcatStage, Tasks: 1, From: []int{1}},
		},
		Inputs: []node.PlannedInput{
			{Name: "a\"<b>`.txt", CID: localtest.Job(), Bytes: 2 << 10, Files: 1, Holders: []peer.ID{first, second}},
			{Name: localtest.Job().String(), CID: localtest.Job(), Bytes: 1 << 10, Files: 2},
		},
		Held: []node.Holding{{Node: first, Inputs: 1, Bytes: 2 << 10}, {Node: second, Inputs: 1, Bytes: 2 << 10}},
	}
}

// commandReport returns the report of a command with the given output, exit status and returned files.
func commandReport(seq int, printed string, exit int, files ...string) []byte {
	var out bytes.Buffer
	w := shellcmd.NewReportWriter(&out)
	_, _ = io.WriteString(w.Stdout(), printed) // a bytes.Buffer cannot fail
	for _, name := range files {
		_ = w.File(shellcmd.File{Name: name, Size: 1}, strings.NewReader("x"))
	}
	_ = w.End(&shellcmd.Outcome{Seq: seq, Exit: exit, Started: time.Unix(1e9, 0), Command: "wash"})
	return out.Bytes()
}

// interrupted implements "interrupt COMMAND ARGS...". It runs a command until it blocks in a call,
// and then sends SIGINT repeatedly, as timeout(1) does. The command must exit with 130.
func interrupted(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: interrupt COMMAND ARGS...")
	}
	cmd := exec.Command(inPath(ts, args[0]), args[1:]...)
	cmd.Dir = ts.MkAbs(".")
	cmd.Env = append(os.Environ(), "MESHNODE_DIR="+ts.Getenv("MESHNODE_DIR"))
	cmd.Stdout, cmd.Stderr = ts.Stdout(), ts.Stderr()
	ts.Check(cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-ts.Value(sceneKey{}).(*scene).node.Entered:
	case err := <-ended:
		ts.Fatalf("it ended before it was interrupted: %v", err)
	}
	ts.Check(cmd.Process.Signal(syscall.SIGINT))
	for began := time.Now(); time.Since(began) < 5*time.Millisecond; {
		if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
			break // it has already exited
		}
	}
	var exit *exec.ExitError
	if err := <-ended; !errors.As(err, &exit) || exit.ExitCode() != 130 {
		ts.Fatalf("after SIGINT: %v, want exit status 130", err)
	}
}

// inPath finds a command on the script's PATH.
func inPath(ts *testscript.TestScript, name string) string {
	for _, dir := range filepath.SplitList(ts.Getenv("PATH")) {
		if path := filepath.Join(dir, name); fileExists(path) {
			return path
		}
	}
	ts.Fatalf("no command %s", name)
	return ""
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// checkDrain implements "drained TEXT...", which checks that the JSON of the last drain's options
// contains each TEXT.
func checkDrain(ts *testscript.TestScript, neg bool, args []string) {
	drains := ts.Value(sceneKey{}).(*scene).node.Drains()
	if neg || len(drains) == 0 {
		ts.Fatalf("%d drains were asked for", len(drains))
	}
	b, err := json.Marshal(drains[len(drains)-1])
	ts.Check(err)
	for _, want := range args {
		if !strings.Contains(string(b), want) {
			ts.Fatalf("the drain is %s", b)
		}
	}
}

// checkSpec implements "spec TEXT...", which checks that the JSON of the last submitted job contains
// each TEXT.
func checkSpec(ts *testscript.TestScript, neg bool, args []string) {
	specs := ts.Value(sceneKey{}).(*scene).node.Specs()
	if len(specs) == 0 {
		if !neg {
			ts.Fatalf("no job was submitted")
		}
		return
	}
	b, err := json.Marshal(specs[len(specs)-1])
	ts.Check(err)
	for _, want := range args {
		if strings.Contains(string(b), want) == neg {
			ts.Fatalf("the job is %s", b)
		}
	}
	if neg && len(args) == 0 {
		ts.Fatalf("a job was submitted: %s", b)
	}
}
