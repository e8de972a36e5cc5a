//go:build e2e

package testnet_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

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
