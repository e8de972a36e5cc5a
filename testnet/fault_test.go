package testnet_test

import (
	"bytes"
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// until waits for a matching event, starting at sequence number from.
func until(t *testing.T, net *testnet.Net, from int, what string, is func(testnet.Event) bool) {
	t.Helper()
	late := time.After(time.Minute)
	for {
		list, next := net.Events(from)
		if slices.ContainsFunc(list, is) {
			return
		}
		select {
		case <-net.More(next):
			from = next
		case <-late:
			t.Fatalf("no node %s within a minute", what)
		}
	}
}

func converge(t *testing.T, net *testnet.Net) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := net.Converge(ctx); err != nil {
		t.Fatal(err)
	}
}

// everyFault tests the faults that both the real and the simulated network must support.
func everyFault(t *testing.T, net *testnet.Net) {
	_, next := net.Events(0)
	net.Partition([]int{0, 1}, []int{2, 3})
	until(t, net, next, "declared the other half dead", func(e testnet.Event) bool {
		return e.Node == 0 && e.Peer == 3 && e.Kind == testnet.SawDead
	})
	net.Heal()
	converge(t, net)

	_, next = net.Events(0)
	net.Hang(2)
	until(t, net, next, "noticed that a node hangs", func(e testnet.Event) bool {
		return e.Node == 1 && e.Peer == 2 && e.Kind == testnet.SawDead
	})
	if s := net.States()[2]; s.Life != testnet.Hanging {
		t.Errorf("the hanging node's state is %+v", s)
	}
	_, next = net.Events(0)
	net.Resume(2)
	until(t, net, next, "noticed that the node is back", func(e testnet.Event) bool {
		return e.Node == 1 && e.Peer == 2 && e.Kind == testnet.SawAlive
	})
	converge(t, net)

	before := net.Node(3).ID()
	for _, disk := range []testnet.Disk{testnet.KeepDisk, testnet.LoseDisk} {
		net.Kill(3)
		if err := net.Restart(t.Context(), 3, disk); err != nil {
			t.Fatal(err)
		}
		converge(t, net)
		if same := net.Node(3).ID() == before; same != bool(disk) {
			t.Errorf("disk kept: %v, but identity kept: %v", disk, same)
		}
	}
	s := net.States()[3]
	// A busy member may miss a probe. The node may also still suspect its own former identity.
	busy := slices.DeleteFunc(slices.Clone(s.Suspect), func(i int) bool { return i == 3 })
	known := slices.Sorted(slices.Values(slices.Concat(s.Alive, busy)))
	if s.Life != testnet.Running || s.Starts != 3 || !slices.Equal(known, []int{0, 1, 2}) {
		t.Errorf("the restarted node's state is %+v", s)
	}
	net.PowerOff(1)
	converge(t, net)
	if err := net.Restart(t.Context(), 1, testnet.KeepDisk); err != nil {
		t.Fatal(err)
	}
	converge(t, net)
}

func TestFaultsSimulated(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 4}, everyFault)
}

// TestLiar checks that a bad node returns wrong results and an honest node does not.
func TestLiar(t *testing.T) {
	t.Parallel()
	funcs := map[string]node.Func{"copy": copyFunc}
	simulate(t, testnet.Config{Nodes: 2, Bad: 1, Funcs: funcs, Roles: map[int][]string{1: {"work"}}}, func(t *testing.T, net *testnet.Net) {
		path, want, split := numbers(t, 40)
		job, err := net.Node(0).Submit(t.Context(), node.JobSpec{Map: function("copy"), Inputs: []string{path}, Split: split}, nil)
		if err != nil {
			t.Fatal(err)
		}
		st, err := net.Node(0).Wait(t.Context(), job, nil)
		if err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		if _, err := net.Node(0).Result(t.Context(), job, &got); err != nil {
			t.Fatal(err)
		}
		if lied := strings.Contains(got.String(), "a lie of node-01"); lied != (st.Workers[net.Node(1).ID()] > 0) || !lied {
			t.Errorf("%d tasks ran on a liar, and the result is %q", st.Workers[net.Node(1).ID()], got.String())
		}
		if lines := strings.Lines(got.String()); !slices.ContainsFunc(slices.Collect(lines), func(l string) bool { return strings.Contains(want, l) }) {
			t.Errorf("the honest node's results are wrong too: %q", got.String())
		}
	})
}

func TestRandomFaults(t *testing.T) {
	ask := testnet.Faults{Nodes: 20, For: 10 * time.Minute, Spare: []int{0}}
	plan := testnet.RandomFaults(7, ask)
	if again := testnet.RandomFaults(7, ask); !reflect.DeepEqual(plan, again) {
		t.Fatalf("one seed gave\n%s\nand then\n%s", plan, again)
	}
	if reflect.DeepEqual(plan, testnet.RandomFaults(8, ask)) {
		t.Fatal("two seeds gave one plan")
	}
	seen, down := map[testnet.FaultKind]bool{}, []testnet.Fault{}
	for _, f := range plan {
		seen[f.Kind] = true
		if f.Kind != testnet.FaultPartition && slices.Contains(f.Nodes, 0) {
			t.Errorf("%s: affects a spared node", f)
		}
		if slices.Contains([]testnet.FaultKind{testnet.FaultKill, testnet.FaultWipe, testnet.FaultPower, testnet.FaultHang}, f.Kind) {
			down = slices.DeleteFunc(down, func(o testnet.Fault) bool { return o.At+o.For <= f.At })
			if down = append(down, f); len(down) > 2 {
				t.Errorf("three nodes are down at once: %v", down)
			}
		}
	}
	if len(seen) != len(testnet.FaultKinds()) {
		t.Errorf("ten minutes of faults have only these: %v", seen)
	}
}
