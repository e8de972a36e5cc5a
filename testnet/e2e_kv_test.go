//go:build e2e

package testnet_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestValuesSurviveDeaths repeatedly kills two nodes at once. The survivors re-replicate the values
// between rounds.
func TestValuesSurviveDeaths(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 9})
	const keys = 60
	for i := range keys {
		if _, err := net.Node(i%9).KV().Put(ctx, fmt.Sprint("key ", i), []byte(fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	for round := range 3 {
		net.Kill(2 * round)
		net.Kill(2*round + 1)
		converge(t, net)
		reader := net.Node(8 - round%2).KV()
		for i := range keys {
			if v, err := reader.Get(ctx, fmt.Sprint("key ", i)); err != nil || string(v.Value) != fmt.Sprint(i) {
				t.Fatalf("after %d deaths, key %d is %+v, %v", 2*round+2, i, v, err)
			}
		}
		awaitKeyReplicas(t, ctx, net, keys)
	}
}

// awaitKeyReplicas waits until each key is stored on three live nodes, or on all if there are
// fewer.
func awaitKeyReplicas(t *testing.T, ctx context.Context, net *testnet.Net, keys int) {
	t.Helper()
	deadline := time.Now().Add(40 * time.Second)
	for {
		copies, live := map[string]int{}, 0
		for i, s := range net.States() {
			if s.Life != testnet.Running {
				continue
			}
			live++
			//lint:ignore SA1019 the test counts the replicas on each node
			for _, key := range net.Node(i).EntriesHere(protocol.SpaceValues) {
				copies[key]++
			}
		}
		least := keys
		for i := range keys {
			least = min(least, copies[fmt.Sprint("key ", i)])
		}
		if least >= min(3, live) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("some key is stored on only %d of %d nodes", least, live)
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			t.Fatal(ctx.Err())
		}
	}
}

// halve partitions six nodes into two halves, and waits until every node considers the other half
// dead.
func halve(t *testing.T, net *testnet.Net) {
	t.Helper()
	awaitConnections(t, net)
	_, next := net.Events(0)
	net.Partition([]int{0, 1, 2}, []int{3, 4, 5})
	for i := range 9 {
		left, right := i%3, 3+i/3
		for _, pair := range [][2]int{{left, right}, {right, left}} {
			until(t, net, next, "declared the other side dead", func(e testnet.Event) bool {
				return e.Node == pair[0] && e.Peer == pair[1] && e.Kind == testnet.SawDead
			})
		}
	}
}

// awaitConnections waits until all nodes are connected to each other. A member to which a node has never been
// connected is left to the slow probes, which can take more than a minute to declare it dead.
func awaitConnections(t *testing.T, net *testnet.Net) {
	t.Helper()
	isUnconnected := func(p node.Peer) bool { return !p.Self && p.Conns == 0 }
	deadline := time.Now().Add(time.Minute)
	for _, i := range net.Alive() {
		for slices.ContainsFunc(net.Node(i).Peers(), isUnconnected) {
			if time.Now().After(deadline) {
				t.Fatalf("node %d is not connected to all others after a minute", i)
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// TestValuesAcrossAPartition checks that both sides stay writable, and that the last write wins
// everywhere after healing.
func TestValuesAcrossAPartition(t *testing.T) {
	t.Parallel() // it mostly waits for deaths to be noticed
	net, ctx := start(t, testnet.Config{Nodes: 6})
	put := func(i int, key, value string) {
		t.Helper()
		if _, err := net.Node(i).KV().Put(ctx, key, []byte(value)); err != nil {
			t.Fatalf("node %d puts %s: %v", i, key, err)
		}
	}
	put(0, "both", "before")
	put(0, "left", "before")
	halve(t, net)
	put(3, "both", "right")
	put(0, "left", "after")
	put(5, "right", "after")
	put(1, "both", "left, later")
	if v, err := net.Node(4).KV().Get(ctx, "both"); err != nil || string(v.Value) != "right" {
		t.Errorf("the right side reads %+v, %v", v, err)
	}
	net.Heal()
	converge(t, net)
	for key, want := range map[string]string{"both": "left, later", "left": "after", "right": "after"} {
		for i := range 6 {
			deadline := time.Now().Add(20 * time.Second)
			for {
				v, err := net.Node(i).KV().Get(ctx, key)
				if err == nil && string(v.Value) == want {
					break
				}
				if time.Now().After(deadline) {
					t.Fatalf("node %d reads %s: %q, %v; want %q", i, key, v.Value, err, want)
				}
				time.Sleep(50 * time.Millisecond)
			}
		}
	}
}

// valueModel models each key as a register.
var valueModel = porcupine.NondeterministicModel{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, op := range history {
			key := op.Input.(valueOp).key
			byKey[key] = append(byKey[key], op)
		}
		var out [][]porcupine.Operation
		for _, ops := range byKey {
			out = append(out, ops)
		}
		return out
	},
	Init: func() []any { return []any{""} },
	Step: func(state, in, out any) []any {
		is, op, got := state.(string), in.(valueOp), out.(valueGot)
		switch {
		case op.get && is == got.value, !op.get && op.swap && errors.Is(got.err, node.ErrChanged) && is == got.value && is != op.old:
			return []any{is}
		case op.get, errors.Is(got.err, node.ErrChanged):
			return nil
		case errors.Is(got.err, node.ErrMaybe) && (!op.swap || is == op.old):
			return []any{is, op.value}
		case errors.Is(got.err, node.ErrMaybe):
			return []any{is}
		case op.swap && is != op.old:
			return nil
		}
		return []any{op.value}
	},
}

type valueOp struct {
	key, old, value string
	get, swap       bool
}

type valueGot struct {
	value string
	at    time.Time // when it was written
	err   error
}

// TestValuesAreLinearizable kills replicas while clients read, write and swap. Each key stays
// linearizable, even while only some of the nodes have noticed the failure.
func TestValuesAreLinearizable(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 7})
	var mu sync.Mutex
	var history []porcupine.Operation
	var wg sync.WaitGroup
	begun, enough := time.Now(), make(chan struct{})
	more := func(n int) { // waits for n more operations
		mu.Lock()
		want := len(history) + n
		mu.Unlock()
		for done := 0; done < want && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			mu.Lock()
			done = len(history)
			mu.Unlock()
		}
	}
	for client := range 5 {
		wg.Go(func() {
			rnd := rand.New(rand.NewPCG(uint64(client), 7))
			kv, last := net.Node(client).KV(), map[string]string{}
			for n := 0; ; n++ {
				select {
				case <-enough:
					return
				case <-ctx.Done():
					return
				default:
				}
				op := valueOp{key: fmt.Sprint("k", rnd.IntN(3)), value: fmt.Sprintf("%d.%d", client, n), get: rnd.IntN(3) == 0, swap: rnd.IntN(2) == 0}
				op.old = last[op.key]
				call := time.Since(begun)
				got := access(ctx, kv, op)
				last[op.key] = got.value
				end := time.Since(begun)
				switch {
				case errors.Is(got.err, node.ErrUnreachable):
					continue
				case errors.Is(got.err, node.ErrMaybe):
					end = time.Hour
				case got.err != nil && !errors.Is(got.err, node.ErrChanged) && !errors.Is(got.err, node.ErrNoKey):
					t.Errorf("%+v: %v", op, got.err)
				}
				mu.Lock()
				history = append(history, porcupine.Operation{ClientId: client, Input: op, Call: int64(call), Output: got, Return: int64(end)})
				mu.Unlock()
			}
		})
	}
	more(30)
	for _, victim := range []int{6, 5} {
		net.Kill(victim)
		more(20) // before all nodes have noticed
		if err := net.Converge(ctx); err != nil {
			t.Error(err)
		}
		more(20)
	}
	close(enough)
	wg.Wait()
	if ctx.Err() != nil {
		t.Fatalf("after %d operations: %v", len(history), ctx.Err())
	}
	t.Logf("%d operations", len(history))
	if res := porcupine.CheckOperationsTimeout(valueModel.ToModel(), history, 30*time.Second); res != porcupine.Ok {
		t.Errorf("the history is %s", res)
	}
}
