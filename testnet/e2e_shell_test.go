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
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// virtualShell runs commands in virtual time, and records their runs. A command is "NAME DURATION". It prints its
// name and its node, and exits after that time. The zero value is ready to use.
type virtualShell struct {
	mu    sync.Mutex
	all   []shellRun
	fails func(name string, at int) bool // nil if no command fails
}

// shellRun is one start of a command.
type shellRun struct {
	name         string
	node         int
	began, ended time.Time
	stopped      bool // by its node
}

func (r shellRun) String() string {
	return fmt.Sprintf("%s on node %d from %s to %s (stopped: %t)",
		r.name, r.node, r.began.UTC().Format(time.Stamp), r.ended.UTC().Format(time.Stamp), r.stopped)
}

// shellCommand returns a command for a virtualShell.
func shellCommand(name string, takes time.Duration) string { return name + " " + takes.String() }

// shellOutput is what a command prints on a node. It is too long to travel in a receipt.
func shellOutput(name string, at int) string {
	return fmt.Sprintf("%s on node %d\n", name, at) + strings.Repeat(".", protocol.MaxInline)
}

// install returns cfg with s as the shell of its nodes.
func (s *virtualShell) install(cfg testnet.Config) testnet.Config {
	cfg.AllowExec = true
	cfg.Shell = s.run
	return cfg
}

// failIf makes the matching commands that start from now on fail at once.
func (s *virtualShell) failIf(fails func(name string, at int) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fails = fails
}

func (s *virtualShell) run(ctx context.Context, at int, command string, stdout io.Writer) (status int) {
	name, length, _ := strings.Cut(command, " ")
	takes, err := time.ParseDuration(length)
	if err != nil {
		panic(err)
	}

	s.mu.Lock()
	index := len(s.all)
	s.all = append(s.all, shellRun{name: name, node: at, began: time.Now()})
	if s.fails != nil && s.fails(name, at) {
		status = 1
		takes = 0
	}
	s.mu.Unlock()

	_, _ = io.WriteString(stdout, shellOutput(name, at)) // the node fails a run whose output it cannot store
	finished := lifetime.Sleep(ctx, takes)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[index].ended = time.Now()
	s.all[index].stopped = !finished
	return status
}

// runs returns the runs of a command, in the order of their starts.
func (s *virtualShell) runs(name string) []shellRun {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.all), func(r shellRun) bool { return r.name != name })
}

// awaitRuns waits until a command has started n times, and returns its runs.
func (s *virtualShell) awaitRuns(t *testing.T, name string, n int) []shellRun {
	t.Helper()
	within(t, 3*protocol.Grace, fmt.Sprintf("%s has started %d times", name, n), func() bool { return len(s.runs(name)) >= n })
	return s.runs(name)
}

// within is like eventually, with a limit in virtual time.
func within(t *testing.T, limit time.Duration, what string, yes func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	if !lifetime.Poll(ctx, 250*time.Millisecond, yes) {
		t.Fatalf("timed out after %s waiting until %s", limit, what)
	}
}

// commandsJob returns a job like that of meshnode each, with one task for each command.
func commandsJob(t *testing.T, commands ...string) node.JobSpec {
	t.Helper()
	stage := api.StageSpec{Name: script.Stage, Steps: []api.ProgramSpec{{Kind: protocol.Exec, Command: commands[0], Errands: true}}}
	var input []byte
	for i, command := range commands {
		encoded := shellcmd.Append(nil, &shellcmd.Command{Seq: i + 1, Command: command})
		stage.Pieces = append(stage.Pieces, []api.Piece{{int64(len(input)), int64(len(encoded))}})
		input = append(input, encoded...)
	}
	stage.Inputs = []string{tempFile(t, input)}
	return node.JobSpec{Name: commands[0], Stages: []api.StageSpec{stage}}
}

// scriptJob returns a job like that of meshnode submit, which is an array if it has several commands.
func scriptJob(t *testing.T, commands ...string) node.JobSpec {
	t.Helper()
	spec := commandsJob(t, commands...)
	spec.Expire = script.MaxRunTime
	spec.Timeout = spec.Expire
	spec.Policy = protocol.Policy{Script: true, WaitForNode: true}
	return spec
}

// parseReports returns what the commands of some reports have printed, and how many have failed.
func parseReports(t *testing.T, reports io.Reader) (stdout string, failed int) {
	t.Helper()
	var printed strings.Builder
	for in := bufio.NewReader(reports); ; {
		end, err := shellcmd.ReadReport(in, shellcmd.Sink{Stdout: &printed})
		if err == io.EOF { // ReadReport does not wrap it
			return printed.String(), failed
		}
		noError(t, err)
		if end.Failed() {
			failed++
		}
	}
}

// awaitEnd returns the status with which a job ends within ten minutes.
func awaitEnd(t *testing.T, n *node.Node, job protocol.CID) node.JobStatus {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	st, err := n.Wait(ctx, job, nil)
	if err != nil {
		t.Fatalf("waiting for job %s: %v; its status is %+v", job, err, st)
	}
	return st
}

// wantSuccess waits for a job of commands, and checks that its result is the output of the given runs.
func wantSuccess(t *testing.T, n *node.Node, job protocol.CID, runs ...shellRun) node.JobStatus {
	t.Helper()
	st := awaitEnd(t, n, job)
	if st.State != protocol.StateFinal || st.CommandsFailed > 0 {
		t.Fatalf("job %q is %s on %s, with %d failed commands: %s", st.Name, st.State, n.Status().Name, st.CommandsFailed, st.Error)
	}

	var want string
	for _, r := range runs {
		want += shellOutput(r.name, r.node)
	}
	var result bytes.Buffer
	_, err := n.Result(t.Context(), job, &result)
	noError(t, err)
	if got, failed := parseReports(t, &result); got != want || failed > 0 {
		t.Errorf("the result of job %q has %d failures and the output %q, want that of %v", st.Name, failed, strings.ReplaceAll(got, ".", ""), runs)
	}
	return st
}
