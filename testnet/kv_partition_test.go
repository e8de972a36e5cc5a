//go:build e2e

package testnet_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// sharedKeys is the number of keys that the clients of a history share.
const sharedKeys = 3

// written is a key's value and the time it was written.
type written struct {
	value string
	at    time.Time
}

// history runs a client on each of the given nodes that reads, writes and swaps values, and returns
// the operations.
func history(t *testing.T, net *testnet.Net, nodes []int, phase string, each int) []porcupine.Operation {
	t.Helper()
	var mu sync.Mutex
	var out []porcupine.Operation
	var wg sync.WaitGroup
	begun := time.Now()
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
	return valueGot{value: string(v.Value), at: v.At, err: err}
}

// checkLinearizable checks that each key behaved as a single register, with the initial value given
// in first.
func checkLinearizable(t *testing.T, what string, ops []porcupine.Operation, first map[string]string) {
	t.Helper()
	for key, value := range first { // model the initial value as the earliest write
		ops = append(ops, porcupine.Operation{ClientId: 1000, Input: valueOp{key: key, value: value}, Call: -2, Output: valueGot{value: value}, Return: -1})
	}
	if res := porcupine.CheckOperationsTimeout(valueModel.ToModel(), ops, time.Hour); res != porcupine.Ok { // an hour of virtual time
		t.Errorf("%s: the history of %d operations is %s", what, len(ops), res)
	}
}

// TestHistoriesAcrossAPartition checks the guarantees of node.KV. Each key is linearizable before a
// partition, within each side, and after healing. When the sides merge, the last write wins on all
// nodes within ten seconds.
func TestHistoriesAcrossAPartition(t *testing.T) {
	t.Parallel()
	for seed := range uint64(repetitions(20)) {
		simulate(t, testnet.Config{Nodes: 6, Seed: seed}, func(t *testing.T, net *testnet.Net) {
			all, sides := []int{0, 1, 2, 3, 4, 5}, [][]int{{0, 1, 2}, {3, 4, 5}}
			checkLinearizable(t, "before", history(t, net, all, "before", 8), nil)
			halve(t, net)
			lasts := make([]map[string]written, len(sides))
			var wg sync.WaitGroup
			for i, side := range sides {
				wg.Go(func() {
					first := map[string]string{} // a side may lack keys that only the other side stored
					lasts[i] = map[string]written{}
					for k := range sharedKeys {
						key := fmt.Sprint("k", k)
						first[key] = fmt.Sprintf("side %d", i)
						got := access(t.Context(), net.Node(side[0]).KV(), valueOp{key: key, value: first[key]})
						if got.err != nil {
							t.Errorf("side %d puts %s: %v", i, key, got.err)
						}
					}
					ops := history(t, net, side, fmt.Sprint("side", i), 10)
					checkLinearizable(t, fmt.Sprint("side ", i), ops, first)
					for key := range first {
						got := access(t.Context(), net.Node(side[1]).KV(), valueOp{key: key, get: true})
						if got.err != nil {
							t.Errorf("side %d gets %s: %v", i, key, got.err)
						}
						lasts[i][key] = written{got.value, got.at}
					}
				})
			}
			wg.Wait()
			net.Heal()
			converge(t, net)
			time.Sleep(10 * time.Second)
			want := map[string]string{}
			for k := range sharedKeys {
				key := fmt.Sprint("k", k)
				last := lasts[0][key]
				if other := lasts[1][key]; other.at.After(last.at) {
					last = other
				}
				want[key] = last.value
				for _, i := range all {
					if got := access(t.Context(), net.Node(i).KV(), valueOp{key: key, get: true}); got.err != nil || got.value != last.value {
						t.Errorf("after healing, node %d reads %s: %q, %v; the last written is %q", i, key, got.value, got.err, last.value)
					}
				}
			}
			checkLinearizable(t, "afterwards", history(t, net, all, "after", 8), want)
		})
	}
}
