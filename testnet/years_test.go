//go:build e2e

package testnet_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
	"github.com/meshnode/meshnode/testnet"
)

// age describes what a mesh's history costs it.
type age struct {
	blocks  int64
	entries int // including tombstones
	sent    int // bytes in an idle hour, apart from removals
	// byProtocol divides those bytes.
	byProtocol map[string]int
}

// TestFiveYears replaces a machine of a small mesh every 36 days. Each time, the mesh runs a job and writes and deletes
// some keys and a file. All its nodes are off in between.
func TestFiveYears(t *testing.T) {
	t.Parallel()
	const machines, pause = 50, 36 * 24 * time.Hour
	simulate(t, testnet.Config{Nodes: 3, Funcs: map[string]node.Func{"copy": copyFunc}}, func(t *testing.T, net *testnet.Net) {
		var removed []peer.ID
		var ages []age
		for i := range machines {
			removed = append(removed, replaceMachine(t, net, i%3))
			useMesh(t, net.Node((i+1)%3), i)
			var now age
			isMeasured := i == machines/2-1 || i == machines-1
			if isMeasured {
				now = restAndMeasure(t, net)
			}

			dir := net.Node(0).Status().Dir
			for n := range 3 {
				net.Kill(n)
			}
			if isMeasured {
				now.entries = countEntries(t, dir)
				ages = append(ages, now)
			}
			time.Sleep(pause)
			for n := range 3 {
				noError(t, net.Restart(t.Context(), n, testnet.KeepDisk))
			}
			converge(t, net)
		}

		t.Logf("after half the time %+v, and at the end %+v", ages[0], ages[1])
		if half, end := ages[0], ages[1]; end.blocks > half.blocks || end.entries > half.entries || end.sent > half.sent*11/10 {
			t.Errorf("the mesh's cost has grown from %+v to %+v", half, end)
		}
		isRemoved := map[peer.ID]bool{}
		for _, a := range net.Node((machines - 1) % 3).Admitted() {
			isRemoved[a.ID] = a.Removed != nil
		}
		for i, id := range removed {
			if !isRemoved[id] {
				t.Errorf("the newest node does not refuse machine %d", i)
			}
		}
	})
}

// replaceMachine lets a new machine take the place of a node, and removes that.
func replaceMachine(t *testing.T, net *testnet.Net, i int) peer.ID {
	t.Helper()
	old := net.Node(i).ID()
	noError(t, net.Restart(t.Context(), i, testnet.LoseDisk))
	converge(t, net)
	_, err := net.Node(i).RemoveMember(t.Context(), old, node.RemoveOptions{})
	noError(t, err)
	return old
}

func useMesh(t *testing.T, n *node.Node, round int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	content := uniqueLines(round, 8<<10)
	input := tempFile(t, content)
	job := mustSubmit(t, ctx, n, node.JobSpec{Map: function("copy"), Inputs: []string{input}})
	if out := outputOf(t, ctx, n, job); string(out) != string(content) {
		t.Fatalf("in round %d, the result has %d bytes, want %d", round, len(out), len(content))
	}

	for k := range 5 {
		key := fmt.Sprint(round, "/", k)
		_, err := n.KV().Put(ctx, key, content[:100])
		noError(t, err)
		noError(t, n.KV().Delete(ctx, key))
	}
	name := fmt.Sprint("/file-", round)
	_, err := n.Tree().Put(ctx, input, name, node.PutOptions{}, nil)
	noError(t, err)
	noError(t, n.Tree().Remove(ctx, name, false))
	time.Sleep(time.Minute)
}

// restAndMeasure lets the mesh tidy up, and returns its blocks and its traffic in the hour after that.
func restAndMeasure(t *testing.T, net *testnet.Net) (a age) {
	t.Helper()
	a.byProtocol = map[string]int{}
	count := func(sign int) {
		for _, i := range net.Alive() {
			for name, traffic := range net.Node(i).Status().Traffic {
				if name != protocol.RemovalProtocol {
					a.byProtocol[name] += sign * int(traffic.SentBytes)
					a.sent += sign * int(traffic.SentBytes)
				}
			}
		}
	}
	time.Sleep(75 * time.Minute)
	count(-1)
	time.Sleep(time.Hour)
	count(1)
	a.blocks = collectAll(t, t.Context(), net)
	return a
}

func countEntries(t *testing.T, dir string) (n int) {
	t.Helper()
	s, err := storage.Open(filepath.Join(dir, "store"))
	noError(t, err)
	defer s.Close()
	for bucket := range protocol.EntryBuckets {
		_, count := s.Entries().Sum(bucket)
		n += count
	}
	return n
}
