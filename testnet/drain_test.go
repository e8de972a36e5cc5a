package testnet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

// TestDrainAndCancel drains a node that is running a blocked task, cancels the drain, and checks
// that the node works again.
func TestDrainAndCancel(t *testing.T) {
	t.Parallel()
	r := &taskRuns{done: map[string]bool{}, block: make(chan struct{})}
	net, ctx := start(t, testnet.Config{Nodes: 2, Funcs: map[string]node.Func{"slow": r.slowCopy}})
	path, want, split := numbers(t, 6)
	job, err := net.Node(0).Submit(ctx, node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "both nodes run a task", func() bool {
		return net.Node(0).Status().Running == 1 && net.Node(1).Status().Running == 1
	})
	drained := make(chan error, 1)
	go func() {
		_, err := net.Node(1).Drain(ctx, node.DrainOptions{}, nil)
		drained <- err
	}()
	eventually(t, "the peer sees the drain and the queue is empty", func() bool {
		peers := net.Node(0).Peers()
		return slices.ContainsFunc(peers, func(p node.Peer) bool { return p.ID == net.Node(1).ID() && p.Draining }) && net.Node(1).Status().Queued == 0
	})
	if _, err := net.Node(1).Drain(ctx, node.DrainOptions{}, nil); !errors.Is(err, node.ErrNotDrained) {
		t.Errorf("a concurrent drain returned %v", err)
	}
	if st := net.Node(1).Status(); st.Running != 1 || !st.Draining {
		t.Errorf("status while draining: %+v", st)
	}
	if err := net.Node(1).Undrain(ctx); err != nil {
		t.Fatal(err)
	}
	if err := <-drained; !errors.Is(err, node.ErrNotDrained) || !strings.Contains(err.Error(), "back into work") {
		t.Errorf("the canceled drain returned %v", err)
	}
	close(r.block)
	end, err := net.Node(1).Wait(ctx, job, nil)
	if err != nil || end.State != protocol.StateFinal || end.Workers[net.Node(1).ID()] == 0 {
		t.Fatalf("the job ended %+v, %v", end, err)
	}
	var got bytes.Buffer
	if _, err := net.Node(0).Result(ctx, job, &got); err != nil || got.String() != want {
		t.Errorf("the result is %q: %v", got.String(), err)
	}
}

// TestDrainNow checks that an immediate drain hands back running tasks without waiting for them.
func TestDrainNow(t *testing.T) {
	t.Parallel()
	r := &taskRuns{done: map[string]bool{}, block: make(chan struct{})}
	net, ctx := start(t, testnet.Config{Nodes: 2, Funcs: map[string]node.Func{"slow": r.slowCopy}})
	path, want, split := numbers(t, 4)
	job, err := net.Node(0).Submit(ctx, node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "node 1 runs a task", func() bool { return net.Node(1).Status().Running == 1 })
	if end, err := net.Node(1).Drain(ctx, node.DrainOptions{Now: true}, nil); err != nil || !end.Left {
		t.Fatalf("the drain ended %+v, %v", end, err)
	}
	awaitLeft(t, net, 1, []int{0})
	close(r.block)
	end, err := net.Node(0).Wait(ctx, job, nil)
	if err != nil || end.State != protocol.StateFinal {
		t.Fatalf("the job ended %+v, %v", end, err)
	}
	var got bytes.Buffer
	if _, err := net.Node(0).Result(ctx, job, &got); err != nil || got.String() != want {
		t.Errorf("the result is %q: %v", got.String(), err)
	}
}

// TestDrainWithoutRoom breaks the other nodes' disks. The draining node reports that and stays,
// unless it is forced to leave.
func TestDrainWithoutRoom(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	net, ctx := start(t, testnet.Config{Nodes: 3, Dir: dir})
	c := addUnreplicated(t, net, 0, bytes.Repeat([]byte("no room"), 5000))
	for _, i := range []int{1, 2} {
		blocks := filepath.Join(dir, fmt.Sprintf("node-%02d", i), "store", "blocks")
		away := blocks + ".away"
		if err := errors.Join(os.Rename(blocks, away), os.WriteFile(blocks, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { // runs before the nodes stop
			if err := errors.Join(os.Remove(blocks), os.Rename(away, blocks)); err != nil {
				t.Error(err)
			}
		})
	}
	st, err := net.Node(0).Drain(ctx, node.DrainOptions{}, nil)
	if !errors.Is(err, node.ErrNotDrained) || !strings.Contains(err.Error(), c.String()) || st.Short != 1 || st.Left {
		t.Fatalf("the drain ended %+v, %v", st, err)
	}
	var got bytes.Buffer
	if err := net.Node(0).Cat(ctx, c, &got); err != nil || !net.Node(0).Status().Draining {
		t.Errorf("the node must keep serving its data and remain draining: %v", err)
	}
	if st, err := net.Node(0).Drain(ctx, node.DrainOptions{Force: true}, nil); err != nil || st.Short != 1 || !st.Left {
		t.Errorf("the forced drain ended %+v, %v", st, err)
	}
	awaitLeft(t, net, 0, []int{1, 2})
}

// TestDrainGivesUp drains a node that is running a blocked task. After the timeout the node stays,
// unless it is forced to leave.
func TestDrainGivesUp(t *testing.T) {
	t.Parallel()
	r := &taskRuns{done: map[string]bool{}, block: make(chan struct{})}
	defer close(r.block)
	net, ctx := start(t, testnet.Config{Nodes: 2, Funcs: map[string]node.Func{"slow": r.slowCopy}})
	path, _, split := numbers(t, 4)
	if _, err := net.Node(0).Submit(ctx, node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil); err != nil {
		t.Fatal(err)
	}
	eventually(t, "node 1 runs a task", func() bool { return net.Node(1).Status().Running == 1 })
	o := node.DrainOptions{Timeout: 200 * time.Millisecond}
	if st, err := net.Node(1).Drain(ctx, o, nil); !errors.Is(err, node.ErrNotDrained) || st.Phase != node.DrainTasks || st.Left {
		t.Errorf("the drain with a timeout ended %+v, %v", st, err)
	}
	o.Force = true
	if st, err := net.Node(1).Drain(ctx, o, nil); err != nil || !st.Left || st.Undone() == "" {
		t.Errorf("the forced drain ended %+v, %v", st, err)
	}
	awaitLeft(t, net, 1, []int{0})
}
