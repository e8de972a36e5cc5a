package resident

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

const workerVar = "TEST_WORKER"

func TestMain(m *testing.M) {
	subprocess.ServeIfChild(command.Kind)
	if os.Getenv(workerVar) != "" {
		panic(Serve(os.Stdin, os.Stdout, os.Stderr, handle))
	}
	goleak.VerifyTestMain(m)
}

func handle(c *Call) error {
	switch c.Func {
	case "pid":
		_, err := fmt.Fprint(c.Out, os.Getpid())
		return err
	case "first":
		_, err := io.CopyN(c.Out, c.Streams[0], 1)
		return err
	case "exit":
		_, _ = io.CopyN(c.Out, c.Streams[0], 3*chunkSize)
		os.Exit(3)
	case "load":
		return &subprocess.Error{Kind: protocol.FailLoad, Text: "no such function"}
	}
	for _, stream := range []io.Reader{c.Streams[1], c.Streams[0]} {
		side, err := c.SideInput(0)
		if err == nil {
			_, err = io.Copy(c.Out, io.MultiReader(side, stream))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// caller returns a function that runs a task of handle in a worker, and returns its output.
func caller(t *testing.T) func(name string, streams ...io.Reader) (string, error) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	pool := subprocess.NewPool(subprocess.Config{Dir: t.TempDir()})
	t.Cleanup(func() {
		if err := pool.Close(); err != nil {
			t.Error(err)
		}
	})
	start := func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		r.Program, r.Env = command.Single{Text: `exec "$` + workerVar + `"`}, []string{workerVar + "=" + self}
		return pool.Run(ctx, r)
	}
	side := func(int) io.Reader { return strings.NewReader("side") }
	return func(name string, streams ...io.Reader) (string, error) {
		var out strings.Builder
		task := &Task{Func: name, Beside: 1, Inputs: append(streams, side(0)), Reopen: side, Out: &out, Log: io.Discard}
		err := Run(t.Context(), pool, "key", start, task)
		return out.String(), err
	}
}

func TestStreams(t *testing.T) {
	call, long := caller(t), strings.Repeat("0123456", chunkSize)
	for _, size := range []int{0, 1, chunkSize, chunkSize + 1, len(long)} {
		if got, err := call("first", strings.NewReader(long)); err != nil || got != "0" {
			t.Fatalf("the first byte is %q, %v", got, err)
		}
		if got, err := call("copy", strings.NewReader(long[:size]), strings.NewReader("two")); err != nil || got != "sidetwoside"+long[:size] {
			t.Fatalf("a copy of %d bytes has %d, %v", size, len(got), err)
		}
	}
	if _, err := call("first", iotest.ErrReader(io.ErrUnexpectedEOF)); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a truncated input gave %v", err)
	}
	var failed *subprocess.Error
	if _, err := call("exit", strings.NewReader(long)); !errors.As(err, &failed) || failed.Code != 3 {
		t.Errorf("an exit gave %v", err)
	}
	if _, err := call("load"); !errors.As(err, &failed) || failed.Kind != protocol.FailLoad || failed.Text != "no such function" {
		t.Errorf("a failure gave %v", err)
	}
}

func TestIdleWorkerIsReusedOrReplaced(t *testing.T) {
	call := caller(t)
	first, _ := call("pid")
	pid, err := strconv.Atoi(first)
	if second, _ := call("pid"); err != nil || second != first {
		t.Fatalf("the workers were %q and %q", first, second)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if next, err := call("pid"); err != nil || next == first {
		t.Errorf("after the idle worker %s was killed, the task gave %q, %v", first, next, err)
	}
}

func TestSyncMarkAtAnyBoundary(t *testing.T) {
	const printed = "a\x00mesh\x00"
	for cut := range len(printed + syncMark) {
		var got bytes.Buffer
		r := newRelay(&got)
		_, _ = io.WriteString(r, (printed + syncMark)[:cut])
		_, _ = io.WriteString(r, (printed + syncMark)[cut:])
		if len(r.synced) != 1 {
			t.Fatalf("cut at %d: the mark was missed", cut)
		}
		if r.sync(nil); got.String() != printed+"\n" {
			t.Errorf("cut at %d: the log is %q", cut, &got)
		}
	}
}
