//go:build e2e

package testnet_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestValuesSurviveDeaths repeatedly kills two voters at once. Other nodes replace them between rounds.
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
		voters := awaitVoters(t, net)
		net.Kill(voters[0])
		net.Kill(voters[1])
		reader := net.Node(net.Alive()[round]).KV()
		for i := range keys {
			if v, err := reader.Get(ctx, fmt.Sprint("key ", i)); err != nil || string(v.Value) != fmt.Sprint(i) {
				t.Fatalf("after %d deaths, key %d is %+v, %v", 2*round+2, i, v, err)
			}
		}
	}
}

// awaitVoters waits until all live nodes name the same five live voters, or all of them if they are fewer. It returns
// them in their order.
func awaitVoters(t *testing.T, net *testnet.Net) (voters []int) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		alive := net.Alive()
		names := net.Node(alive[0]).Status().Voters.Nodes
		indexOf, agree := map[string]int{}, true
		for _, i := range alive {
			status := net.Node(i).Status()
			indexOf[status.Name] = i
			agree = agree && slices.Equal(status.Voters.Nodes, names)
		}
		voters = nil
		for _, name := range names {
			if i, isAlive := indexOf[name]; isAlive {
				voters = append(voters, i)
			}
		}
		if agree && len(voters) == len(names) && len(voters) == min(5, len(alive)) {
			return voters
		}
		if time.Now().After(deadline) {
			t.Fatalf("of %d live nodes, the voters are %q", len(alive), names)
		}
	}
}

// TestKeysOutlastTheLossOfAVoterEveryFiveSeconds takes the power from the first voter of fifty nodes, again and again.
func TestKeysOutlastTheLossOfAVoterEveryFiveSeconds(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 50}, func(t *testing.T, net *testnet.Net) {
		awaitVoters(t, net)
		var count []byte
		for round := range 8 {
			observer := net.Node(net.Alive()[0])
			first := observer.Status().Voters.Nodes[0]
			victim := slices.IndexFunc(net.Alive(), func(i int) bool { return net.Node(i).Status().Name == first })
			began := time.Now()
			net.PowerOff(net.Alive()[victim])

			next := fmt.Append(nil, round)
			if _, err := net.Node(net.Alive()[round]).KV().CompareAndSwap(t.Context(), "count", count, next); err != nil {
				t.Fatalf("in round %d: %v", round, err)
			}
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("in round %d, the swap took %s", round, took)
			}
			count = next
			time.Sleep(5*time.Second - time.Since(began))
		}
	})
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

// TestOnlyKeysStopWithoutAQuorum cuts off a node, on which jobs and the tree go on.
func TestOnlyKeysStopWithoutAQuorum(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 3, Funcs: map[string]node.Func{"copy": copyFunc}}, func(t *testing.T, net *testnet.Net) {
		awaitVoters(t, net)
		net.Partition([]int{0, 1}, []int{2})
		began := time.Now()
		_, err := net.Node(2).KV().Get(t.Context(), "k")
		if took := time.Since(began); !errors.Is(err, node.ErrUnreachable) || took > 5*time.Second {
			t.Fatalf("after %s, the read returns %v", took, err)
		}
		for _, i := range []int{0, 1} {
			if name := net.Node(i).Status().Name; !strings.Contains(err.Error(), name) {
				t.Errorf("the error does not name %s: %v", name, err)
			}
		}

		time.Sleep(time.Minute)
		findings := net.Node(2).Checkup(t.Context())
		for check, text := range map[string]string{"keys": "unavailable", "actors": "incomplete"} {
			if !slices.ContainsFunc(findings, func(f node.Finding) bool { return f.Check == check && strings.Contains(f.Text, text) }) {
				t.Errorf("%s is not %s in %+v", check, text, findings)
			}
		}
		writeLabData(t, net.Node(2), "alone").check(t, net.Node(2))
	})
}

// TestRemovalRecoversTheKeys loses the first of two voters for good.
func TestRemovalRecoversTheKeys(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 2}, func(t *testing.T, net *testnet.Net) {
		voters := awaitVoters(t, net)
		lost, survivor := net.Node(voters[0]).ID(), net.Node(voters[1])
		written, err := survivor.KV().Put(t.Context(), "k", []byte("v"))
		noError(t, err)
		net.PowerOff(voters[0])
		time.Sleep(time.Minute)

		removed, err := survivor.RemoveMember(t.Context(), lost, node.RemoveOptions{})
		if err != nil || removed.Keys == nil || !removed.Keys.Done || !removed.Keys.LastWrite.Equal(written.At) {
			t.Errorf("the removal returns %+v, %v", removed.Keys, err)
		}
		if v, err := survivor.KV().Get(t.Context(), "k"); err != nil || string(v.Value) != "v" {
			t.Errorf("the key is %q, %v", v.Value, err)
		}
	})
}

// TestTheLastServerDrainsItsKeysToALaptop checks that a drain leaves nothing that only the drained node has.
func TestTheLastServerDrainsItsKeysToALaptop(t *testing.T) {
	t.Parallel()
	cfg, laptops := labConfig(1, 2)
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		time.Sleep(time.Minute)
		_, err := net.Node(0).KV().Put(t.Context(), "k", []byte("v"))
		noError(t, err)
		_, err = net.Node(0).Drain(t.Context(), node.DrainOptions{}, nil)
		noError(t, err)
		time.Sleep(time.Minute)
		if v, err := net.Node(laptops[1]).KV().Get(t.Context(), "k"); err != nil || string(v.Value) != "v" {
			t.Errorf("the key is %q, %v", v.Value, err)
		}
	})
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
	err   error
}

// TestValuesAreLinearizable kills voters while clients read, write and swap. Each key stays
// linearizable, even while only some of the nodes have noticed the failure.
func TestValuesAreLinearizable(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 7})
	victims := awaitVoters(t, net)[:2]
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
	for _, client := range slices.DeleteFunc(net.Alive(), func(i int) bool { return slices.Contains(victims, i) }) {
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
	for _, victim := range victims {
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
