package testnet_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestLogsAreFollowed checks that another node receives a task's log while the task is running; the
// task blocks until then. Each task's log is delivered exactly once, whenever the task ended.
func TestLogsAreFollowed(t *testing.T) {
	t.Parallel()
	received := make(chan struct{})
	talk := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		lines := bufio.NewScanner(in)
		lines.Scan()
		name := strings.TrimSpace(lines.Text())
		fmt.Fprintf(log, "%s begins\nhalf", name)
		if name == "slow" {
			select {
			case <-received:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		fmt.Fprintf(log, " a line\n%s ends", name)
		_, err := fmt.Fprintln(out, name)
		return err
	}
	net, ctx := start(t, testnet.Config{Nodes: 3, Slots: 1, Funcs: map[string]node.Func{"talk": talk}})
	dir := t.TempDir()
	spec := node.JobSpec{Map: function("talk"), Split: 1}
	for _, name := range []string{"one", "slow", "two", "three"} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(name+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		spec.Inputs = append(spec.Inputs, path)
	}
	job, err := net.Node(0).Submit(ctx, spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	logs := map[string]string{} // keyed by execution, because a slow task may run twice
	ended := 0
	var once sync.Once
	st, err := net.Node(2).FollowLogs(ctx, job, func(p node.LogPart) error {
		if logs[p.Task+string(p.Worker)] += p.Text; p.Ended {
			ended++
		}
		if strings.Contains(p.Text, "slow begins") {
			if strings.Contains(p.Text, "half") && !p.Ended {
				t.Errorf("received a partial line: %q", p.Text)
			}
			once.Do(func() { close(received) })
		}
		return nil
	})
	if err != nil || !st.State.Ended() {
		t.Fatalf("the job is %s, %v", st.State, err)
	}
	names := map[string]bool{}
	for _, text := range logs {
		name, _, _ := strings.Cut(text, " ")
		names[name] = true
		if want := name + " begins\nhalf a line\n" + name + " ends"; text != want {
			t.Errorf("an execution logged %q, want %q", text, want)
		}
	}
	if len(names) != 4 || ended != len(logs) {
		t.Errorf("received logs of %d executions of %d tasks, and %d end markers", len(logs), len(names), ended)
	}

	again := 0
	if _, err := net.Node(1).FollowLogs(ctx, job, func(p node.LogPart) error { again++; return nil }); err != nil || again < 4 {
		t.Errorf("received %d logs of the finished job, %v", again, err)
	}
	stop := errors.New("enough")
	if _, err := net.Node(1).FollowLogs(ctx, job, func(node.LogPart) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("FollowLogs returned %v, want the callback's error", err)
	}
}
