//go:build e2e

package testnet_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestSpansHoldUpNothing makes one of many short tasks hang and another fail once. All other tasks
// complete meanwhile, including those before and after it in its span (rule R10).
func TestSpansHoldUpNothing(t *testing.T) {
	t.Parallel()
	const tasks = 2000
	var failed atomic.Bool
	var goOn chan struct{}
	echo := func(ctx context.Context, in io.Reader, out, _ io.Writer) error {
		line, err := io.ReadAll(in)
		time.Sleep(100 * time.Microsecond)
		switch {
		case err != nil:
			return err
		case string(line) == "0700\n" && !failed.Swap(true):
			return errors.New("bad luck")
		case string(line) == "1000\n":
			select {
			case <-goOn:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		_, err = out.Write(line)
		return err
	}
	var want strings.Builder
	for i := range tasks {
		fmt.Fprintf(&want, "%04d\n", i)
	}
	path := filepath.Join(t.TempDir(), "numbers")
	if err := os.WriteFile(path, []byte(want.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	testnet.Simulate(t, testnet.Config{Nodes: 4, Funcs: map[string]node.Func{"echo": echo}}, func(t *testing.T, net *testnet.Net) {
		goOn = make(chan struct{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := net.Node(0)
		job, err := n.Submit(ctx, node.JobSpec{Map: node.ProgramSpec{Kind: protocol.Func, Func: "echo"}, Inputs: []string{path}, Split: 5}, nil)
		if err != nil {
			t.Fatal(err)
		}
		const left = 3 // the hung task and the two tasks that join its result
		for st := (node.JobStatus{Total: tasks}); st.Total-st.Done > left; time.Sleep(100 * time.Millisecond) {
			now, err := n.JobStatus(ctx, job)
			if err != nil || ctx.Err() != nil {
				t.Fatalf("%d of %d tasks are done: %v", st.Done, st.Total, err)
			}
			st = now
		}
		close(goOn)
		st, err := n.Wait(ctx, job, nil)
		if err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		if _, err := n.Result(ctx, job, &got); err != nil || got.String() != want.String() {
			t.Errorf("wrong result of %d bytes, want %d: %v", got.Len(), want.Len(), err)
		}
		if again := st.Executions - st.Total; again > net.Len() {
			t.Errorf("%d tasks ran again, although only one failed and one hung", again)
		}
	})
}
