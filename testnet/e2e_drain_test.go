//go:build e2e

package testnet_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestDrainMovesData drains the only node that holds some files. Afterward, both remaining storage
// nodes hold all of them.
func TestDrainMovesData(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 4, Roles: map[int][]string{3: {protocol.RoleSubmit, protocol.RoleWork}}})
	rng := rand.New(rand.NewPCG(1, 2))
	content := map[protocol.CID][]byte{}
	for _, size := range []int{0, 100, 5000, 3 << 20} {
		data := make([]byte, size)
		for i := range data {
			data[i] = byte(rng.Uint32())
		}
		// Store the file on node 0 only.
		c := addUnreplicated(t, net, 0, data)
		content[c] = data
	}
	var last node.DrainStatus
	end, err := net.Node(0).Drain(ctx, node.DrainOptions{}, func(st node.DrainStatus) { last = st })
	if err != nil || !end.Left || end.Short > 0 || end.Held != end.Roots || end.Held < len(content) || last.Phase != node.DrainDone {
		t.Fatalf("the drain ended %+v, %v; the last report was %+v", end, err, last)
	}
	awaitLeft(t, net, 0, []int{1, 2, 3})
	for c, data := range content {
		if holders := net.Node(3).Holders(ctx, c); len(holders) != 2 {
			t.Errorf("%d nodes hold the file of %d bytes, want both storage nodes", len(holders), len(data))
		}
		var got bytes.Buffer
		if err := net.Node(3).Cat(ctx, c, &got); err != nil || !bytes.Equal(got.Bytes(), data) {
			t.Errorf("the file of %d bytes is not the same: %v", len(data), err)
		}
	}
}

// TestDrainKeepsResults drains all nodes but one in turn after a job has finished. The last node
// still has the result.
func TestDrainKeepsResults(t *testing.T) {
	t.Parallel()
	r := &taskRuns{done: map[string]bool{}}
	net, ctx := start(t, testnet.Config{Nodes: 6, Funcs: map[string]node.Func{"slow": r.slowCopy}})
	path, want, split := numbers(t, 9)
	job, err := net.Node(0).Submit(ctx, node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	st, err := net.Node(0).Wait(ctx, job, nil)
	if err != nil || st.State != protocol.StateFinal {
		t.Fatalf("the job ended %+v, %v", st, err)
	}
	left := []int{0, 1, 2, 3, 4, 5}
	for len(left) > 1 { // coordinators first, so that their state must be handed over
		which := slices.MaxFunc(left, func(a, b int) int {
			return rankOf(st, net, b) - rankOf(st, net, a)
		})
		if end, err := net.Node(which).Drain(ctx, node.DrainOptions{}, nil); err != nil || !end.Left {
			t.Fatalf("draining node %d ended %+v, %v", which, end, err)
		}
		left = slices.DeleteFunc(left, func(i int) bool { return i == which })
		awaitLeft(t, net, which, left)
	}
	var got bytes.Buffer
	if _, err := net.Node(left[0]).Result(ctx, job, &got); err != nil || got.String() != want {
		t.Errorf("the last node's result is %q: %v", got.String(), err)
	}
	if end, err := net.Node(left[0]).JobStatus(ctx, job); err != nil || end.State != protocol.StateFinal {
		t.Errorf("the last node's job status is %+v, %v", end, err)
	}
}

func rankOf(st node.JobStatus, net *testnet.Net, i int) int {
	if at := slices.Index(st.Stewards, net.Node(i).ID()); at >= 0 {
		return at
	}
	return len(st.Stewards)
}

// TestDrainAlone checks that the last node refuses to leave with its data, unless it is forced to.
func TestDrainAlone(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 1})
	if _, err := net.Node(0).Add(ctx, write(t, filepath.Join(t.TempDir(), "file"), []byte("alone")), nil); err != nil {
		t.Fatal(err)
	}
	_, err := net.Node(0).Drain(ctx, node.DrainOptions{}, nil)
	if !errors.Is(err, node.ErrNotDrained) || !errors.Is(err, node.ErrNowhere) || net.Node(0).Status().Draining {
		t.Fatalf("draining the last node: %v", err)
	}
	if end, err := net.Node(0).Drain(ctx, node.DrainOptions{Force: true}, nil); err != nil || !end.Left || end.Short != 1 {
		t.Errorf("the forced drain ended %+v, %v", end, err)
	}
	if err := net.Node(0).Close(); err != nil {
		t.Error(err)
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
