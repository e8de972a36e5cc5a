//go:build e2e

package testnet_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/pool"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestGPUJobs ends one job at a time, on whichever card, and expects that card to get the next one.
func TestGPUJobs(t *testing.T) {
	t.Parallel()
	use := newCardUse(t)
	net, ctx := start(t, testnet.Config{Nodes: 2, Slots: 4, Funcs: use.funcs(), GPUs: map[int][]protocol.GPU{0: cards(0, 8, 8), 1: cards(1, 8, 24)}})
	n := net.Node(0)
	var jobs []protocol.CID
	for range 40 {
		jobs = append(jobs, mustSubmit(t, ctx, n, oneTask(t, "hold", oneGPU, protocol.Policy{})))
	}
	if got := outputOf(t, ctx, n, mustSubmit(t, ctx, n, oneTask(t, "print", protocol.Require{}, protocol.Policy{}))); got != "" {
		t.Errorf("a job without a GPU got the card %q", got)
	}
	awaitCondition(t, ctx, "the peers show four busy cards", func() bool {
		peers := n.Peers()
		return len(peers[1].GPUs) == 2 && peers[0].GPUs[0].Busy() && peers[0].GPUs[1].Busy() && peers[1].GPUs[0].Busy() && peers[1].GPUs[1].Busy()
	})
	for left := len(jobs); left > 0; left-- {
		awaitCondition(t, ctx, "all cards are busy", func() bool { return use.count() == min(4, left) })
		use.release <- struct{}{}
	}
	for _, job := range jobs {
		outputOf(t, ctx, n, job)
	}

	for _, policy := range []protocol.Policy{{}, {Once: true}} {
		large := mustSubmit(t, ctx, n, oneTask(t, "print", protocol.Require{GPUMemory: 20 << 30}, policy))
		if got := outputOf(t, ctx, n, large); got != "1.1" {
			t.Errorf("with %+v, a job that needs 20 GiB got the card %q", policy, got)
		}
	}
	for _, name := range []string{net.Node(1).Status().Name, net.Node(1).ID().String()} {
		there := mustSubmit(t, ctx, n, oneTask(t, "print", protocol.Require{MilliGPUs: 2000, Nodes: []string{name}}, protocol.Policy{}))
		if got := outputOf(t, ctx, n, there); got != "1.0,1.1" {
			t.Errorf("a job for node %s got the cards %q", name, got)
		}
	}
}

func TestJobWaitsForAbsentNode(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 2, Funcs: newCardUse(t).funcs(), GPUs: map[int][]protocol.GPU{1: cards(1, 8, 8)}})
	awaitCondition(t, ctx, "the cards are known", func() bool { return len(net.Node(0).Peers()[1].GPUs) == 2 })
	stored := func(file, text string) bool {
		b, _ := os.ReadFile(filepath.Join(net.Node(0).Status().Dir, "mesh", file))
		return strings.Contains(string(b), text)
	}
	awaitCondition(t, ctx, "the member and its cards are stored", func() bool {
		return stored("capabilities", "1.1") && stored("peers", string(net.Node(1).ID())) && stored("members", string(net.Node(1).ID()))
	})
	net.Kill(1)
	net.Kill(0)
	if err := net.Restart(ctx, 0, testnet.KeepDisk); err != nil {
		t.Fatal(err)
	}
	n, wait := net.Node(0), protocol.Policy{WaitForNode: true}
	if _, err := n.Submit(ctx, oneTask(t, "print", oneGPU, protocol.Policy{}), nil); !errors.Is(err, node.ErrNoCapableNode) {
		t.Errorf("a job that does not wait: %v", err)
	}
	_, err := n.Submit(ctx, oneTask(t, "print", protocol.Require{MilliGPUs: 3000}, wait), nil)
	if !errors.Is(err, node.ErrNoCapableNode) || !strings.Contains(err.Error(), "the largest offer is 2 GPUs") {
		t.Errorf("a job that needs three cards: %v", err)
	}
	job := mustSubmit(t, ctx, n, oneTask(t, "print", oneGPU, wait))
	agree(t, ctx, net, job, "could run it but is offline")
	if err := net.Restart(ctx, 1, testnet.KeepDisk); err != nil {
		t.Fatal(err)
	}
	if got := outputOf(t, ctx, n, job); got != "1.0" {
		t.Errorf("the job got the card %q", got)
	}
}

func TestBorrowedGPU(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 2, Regions: 2, Funcs: newCardUse(t).funcs(), GPUs: map[int][]protocol.GPU{1: cards(1, 8)}})
	n := net.Node(0)
	if got := outputOf(t, ctx, n, mustSubmit(t, ctx, n, oneTask(t, "print", oneGPU, protocol.Policy{}))); got != "1.0" {
		t.Errorf("the job got the card %q", got)
	}
}

// TestWaitingPoolWorkerMoves has a pool's only worker wait on one node while a card frees up on
// either.
func TestWaitingPoolWorkerMoves(t *testing.T) {
	t.Parallel()
	use := newCardUse(t)
	net, ctx := start(t, testnet.Config{Nodes: 2, Slots: 2, Funcs: use.funcs(), GPUs: map[int][]protocol.GPU{0: cards(0, 8), 1: cards(1, 8)}})
	n := net.Node(0)
	var jobs []protocol.CID
	for i := range 2 {
		require := protocol.Require{MilliGPUs: protocol.WholeGPU, Nodes: []string{net.Node(i).ID().String()}}
		jobs = append(jobs, mustSubmit(t, ctx, n, oneTask(t, "hold", require, protocol.Policy{})))
	}
	awaitCondition(t, ctx, "both cards are busy", func() bool { peers := n.Peers(); return peers[0].GPUs[0].Busy() && peers[1].GPUs[0].Busy() })
	p, err := pool.New[int, string](n, "card", pool.Options{Workers: 1, Reserve: &oneGPU})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := n.Cancel(ctx, jobs[1]); err != nil { // the pool still believes that both are busy, and prefers its own node
		t.Fatal(err)
	}
	if got, err := p.Apply(ctx, 0); got != "1.0" || err != nil {
		t.Errorf("the pool's worker got the card %q: %v", got, err)
	}
}
