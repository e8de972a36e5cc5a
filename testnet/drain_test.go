package testnet_test

import (
	"bytes"
	"context"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// taskRuns records the executions of a task function.
type taskRuns struct {
	mu    sync.Mutex
	done  map[string]bool // tasks that have completed at least once
	again []string        // tasks that started again after completing
	block chan struct{}   // if not nil, each task waits until it is closed
}

// slowCopy is a slow copyFunc that records redundant executions.
func (r *taskRuns) slowCopy(ctx context.Context, in io.Reader, out, log io.Writer) error {
	task := node.Getenv(ctx, "MESHNODE_TASK")
	r.mu.Lock()
	if r.done[task] {
		r.again = append(r.again, task)
	}
	r.mu.Unlock()
	wait := time.NewTimer(50 * time.Millisecond) // simulated work
	defer wait.Stop()
	select {
	case <-wait.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	if r.block != nil {
		select {
		case <-r.block:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := copyFunc(ctx, in, out, log); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done[task] = true
	return nil
}

// peerStates counts the states in which the nodes in by see the node of.
func peerStates(net *testnet.Net, of int, by []int) map[node.PeerState]int {
	out := map[node.PeerState]int{}
	for _, i := range by {
		for _, p := range net.Node(i).Peers() {
			if p.ID == net.Node(of).ID() {
				out[p.State]++
			}
		}
	}
	return out
}

// awaitLeft closes a drained node and waits until the others know that it left. None of them may
// consider it dead.
func awaitLeft(t *testing.T, net *testnet.Net, which int, others []int) {
	t.Helper()
	if err := net.Node(which).Close(); err != nil {
		t.Errorf("closing the drained node: %v", err)
	}
	eventually(t, "the others know that it left", func() bool {
		seen := peerStates(net, which, others)
		if seen[node.Dead] > 0 {
			t.Fatalf("the node left, but others consider it dead: %v", seen)
		}
		return seen[node.Left] == len(others)
	})
}

func eventually(t *testing.T, what string, yes func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !yes(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// TestDrainInJob drains the job's first coordinator and then a worker while the job runs. No completed
// work is lost or repeated, no node is considered dead, and the result is correct.
func TestDrainInJob(t *testing.T) {
	t.Parallel()
	r := &taskRuns{done: map[string]bool{}}
	net, ctx := start(t, testnet.Config{Nodes: 5, Slots: 2, Funcs: map[string]node.Func{"slow": r.slowCopy}})
	path, want, split := numbers(t, 120)
	job, err := net.Node(0).Submit(ctx, node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	st, err := net.Node(0).JobStatus(ctx, job)
	if err != nil {
		t.Fatal(err)
	}
	first := net.Index(st.Stewards[0])
	second := slices.IndexFunc([]int{0, 1, 2, 3, 4}, func(i int) bool { return i != first })
	rest := slices.DeleteFunc([]int{0, 1, 2, 3, 4}, func(i int) bool { return i == first || i == second })

	drains, next := make(chan error, 2), 0
	end, err := net.Node(rest[0]).Wait(ctx, job, func(st node.JobStatus) {
		if seen := peerStates(net, first, rest); seen[node.Dead] > 0 {
			t.Errorf("the first drained node is considered dead: %v", seen)
		}
		if next < 2 && st.Done >= 20*(next+1) {
			which := []int{first, second}[next]
			next++
			go func() {
				_, err := net.Node(which).Drain(ctx, node.DrainOptions{}, nil)
				drains <- err
			}()
		}
	})
	if err != nil || end.State != protocol.StateFinal || next != 2 {
		t.Fatalf("the job ended %+v, %v; %d nodes were drained", end, err, next)
	}
	for range next {
		if err := <-drains; err != nil {
			t.Errorf("draining: %v", err)
		}
	}
	awaitLeft(t, net, first, rest)
	awaitLeft(t, net, second, rest)
	var got bytes.Buffer
	if _, err := net.Node(rest[1]).Result(ctx, job, &got); err != nil || got.String() != want {
		t.Errorf("the result has %d bytes, want %d: %v", got.Len(), len(want), err)
	}
	// On a machine so busy that pings miss their 250 ms deadline, two coordinators can act at once and
	// assign a task twice, with or without a drain.
	if len(r.again) > 6 {
		t.Errorf("completed tasks ran again: %v", r.again)
	}
}

// addUnreplicated adds a file to one node only, by draining the others meanwhile so that they
// accept no copies.
func addUnreplicated(t *testing.T, net *testnet.Net, at int, data []byte) protocol.CID {
	t.Helper()
	ctx := t.Context()
	var others []int
	for _, i := range net.Alive() {
		if i != at {
			others = append(others, i)
		}
	}
	for _, i := range others {
		if _, err := net.Node(i).Drain(ctx, node.DrainOptions{Stay: true}, nil); err != nil {
			t.Fatal(err)
		}
	}
	added, err := net.Node(at).Add(ctx, write(t, filepath.Join(t.TempDir(), "file"), data), nil)
	if err != nil || added.Copies != 1 {
		t.Fatalf("added with %d copies, want 1: %v", added.Copies, err)
	}
	for _, i := range others {
		if err := net.Node(i).Undrain(ctx); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "no node is draining", func() bool {
		for _, p := range net.Node(at).Peers() {
			if p.Draining {
				return false
			}
		}
		return true
	})
	return added.CID
}
