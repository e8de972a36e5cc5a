//go:build e2e

package node

import (
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	crashDirVariable   = "CRASHING_NODE_DIR"
	crashTokenVariable = "CRASHING_NODE_TOKEN"
)

// TestCrashingNode is the worker process of TestCrashingTaskIsGivenUp. Its first crash takes an innocent task along.
func TestCrashingNode(t *testing.T) {
	dir := os.Getenv(crashDirVariable)
	if dir == "" {
		return
	}
	_, err := os.Stat(dir)
	isFirst := err != nil

	innocentRuns := make(chan struct{}, 1)
	innocent := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		if isFirst {
			innocentRuns <- struct{}{}
			<-ctx.Done()
		}
		return upper(ctx, in, out, log)
	}
	buggy := func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
		if isFirst {
			<-innocentRuns
		}
		go panic("a bug in the job")
		<-ctx.Done()
		return ctx.Err()
	}

	_, err = Start(t.Context(), Config{
		Dir: dir, Join: os.Getenv(crashTokenVariable), Slots: 2, Listen: loopback, NoNAT: true,
		Funcs: map[string]Func{"innocent@1": innocent, "buggy@1": buggy},
	})
	must(t, err)
	_, _ = io.Copy(io.Discard, os.Stdin) // until the parent has exited
}

func TestCrashingTaskIsGivenUp(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil, Config{})
	token, err := n.Invite(InviteOptions{})
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	dir, crashes := t.TempDir()+"/worker", make(chan int)
	go func() {
		count := 0
		for ctx.Err() == nil {
			worker := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestCrashingNode$")
			worker.Env = append(os.Environ(), crashDirVariable+"="+dir, crashTokenVariable+"="+token)
			_, _ = worker.StdinPipe() // it stays open
			if output, _ := worker.CombinedOutput(); strings.Contains(string(output), "a bug in the job") {
				count++
			}
		}
		crashes <- count
	}()
	defer func() {
		cancel()
		if count := <-crashes; count != 4 {
			t.Errorf("the worker has crashed %d times, want once with both tasks and three times with one", count)
		}
	}()

	input, _ := writeLines(t, 1)
	submit := func(name string) (job protocol.CID) {
		waitFor(t, "a worker", func() bool {
			job, err = n.Submit(ctx, JobSpec{Map: ProgramSpec{Kind: protocol.Func, Func: name}, Inputs: []string{input}}, nil)
			return err == nil
		})
		return job
	}
	innocent, buggy := submit("innocent@1"), submit("buggy@1")
	if st, err := n.Wait(ctx, buggy, nil); err != nil || !strings.Contains(st.Error, "keeps crashing its nodes") {
		t.Errorf("the buggy job is %s with the error %q: %v", st.State, st.Error, err)
	}
	if st, err := n.Wait(ctx, innocent, nil); err != nil || st.State != protocol.StateFinal {
		t.Errorf("the innocent job is %s with the error %q: %v", st.State, st.Error, err)
	}
}
