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
	"github.com/meshnode/meshnode/testnet"
)

// sharedKeys is the number of keys that the clients of a history share.
const sharedKeys = 3

// history runs a client on each of the given nodes that reads, writes and swaps values, and returns
// the operations. Their times count from begun.
func history(t *testing.T, net *testnet.Net, begun time.Time, nodes []int, phase string, each int) []porcupine.Operation {
	t.Helper()
	var mu sync.Mutex
	var out []porcupine.Operation
	var wg sync.WaitGroup
	for _, client := range nodes {
		wg.Go(func() {
			rnd := rand.New(rand.NewPCG(uint64(client), uint64(len(phase))))
			last := map[string]string{}
			for n := range each {
				time.Sleep(time.Duration(rnd.IntN(20)) * time.Millisecond)
				op := valueOp{
					key: fmt.Sprint("k", rnd.IntN(sharedKeys)), value: fmt.Sprintf("%s %d.%d", phase, client, n), get: rnd.IntN(3) == 0, swap: rnd.IntN(2) == 0,
				}
				op.old = last[op.key]
				call := time.Since(begun)
				got := access(t.Context(), net.Node(client).KV(), op)
				last[op.key] = got.value
				end := time.Since(begun)
				switch {
				case errors.Is(got.err, node.ErrUnreachable):
					continue
				case errors.Is(got.err, node.ErrMaybe):
					end = 1000 * time.Hour
				case got.err != nil && !errors.Is(got.err, node.ErrChanged) && !errors.Is(got.err, node.ErrNoKey):
					t.Errorf("%+v: %v", op, got.err)
				}
				mu.Lock()
				out = append(out, porcupine.Operation{ClientId: client, Input: op, Call: int64(call), Output: got, Return: int64(end)})
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return out
}

func access(ctx context.Context, kv *node.KV, op valueOp) valueGot {
	var v node.Value
	var err error
	switch {
	case op.get:
		v, err = kv.Get(ctx, op.key)
	case op.swap:
		var old []byte
		if op.old != "" {
			old = []byte(op.old)
		}
		v, err = kv.CompareAndSwap(ctx, op.key, old, []byte(op.value))
	default:
		v, err = kv.Put(ctx, op.key, []byte(op.value))
	}
	return valueGot{value: string(v.Value), err: err}
}

// TestHistoriesAcrossAPartition checks the guarantees of node.KV. Each key is linearizable from before a partition until
// after it, and exactly one side goes on.
func TestHistoriesAcrossAPartition(t *testing.T) {
	t.Parallel()
	for seed := range uint64(repetitions(20)) {
		simulate(t, testnet.Config{Nodes: 6, Seed: seed}, func(t *testing.T, net *testnet.Net) {
			awaitVoters(t, net)
			begun := time.Now()
			ops := history(t, net, begun, net.Alive(), "before", 8)

			halve(t, net)
			left := history(t, net, begun, []int{0, 1, 2}, "left", 4)
			right := history(t, net, begun, []int{3, 4, 5}, "right", 4)
			if min(len(left), len(right)) != 0 || max(len(left), len(right)) != 12 {
				t.Errorf("of 12 operations on each side, %d and %d have succeeded", len(left), len(right))
			}

			net.Heal()
			converge(t, net)
			after := history(t, net, begun, net.Alive(), "after", 8)
			if len(after) != 48 {
				t.Errorf("of 48 operations after the partition, %d have succeeded", len(after))
			}
			ops = slices.Concat(ops, left, right, after)
			if res := porcupine.CheckOperationsTimeout(valueModel.ToModel(), ops, time.Hour); res != porcupine.Ok { // an hour of virtual time
				t.Errorf("the history of %d operations is %s", len(ops), res)
			}
		})
	}
}
