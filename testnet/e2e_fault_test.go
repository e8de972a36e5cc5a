//go:build e2e

package testnet_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/testnet"
)

func TestFaultsOnSockets(t *testing.T) {
	t.Parallel()
	testnet.Run(t, testnet.Config{Nodes: 4, Brisk: true}, everyFault)
}

// TestSlowMachines checks that slow nodes and slow links cause no false suspicions, and that a
// skewed clock is detected.
func TestSlowMachines(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 6, Brisk: true}, func(t *testing.T, net *testnet.Net) {
		for i := range 3 {
			net.SlowCPU(i, 100*time.Millisecond)
		}
		net.SlowLink(4, 5, testnet.Link{Latency: 80 * time.Millisecond, Bandwidth: 1 << 20})
		net.ClockSkew(5, time.Hour)
		_, next := net.Events(0)
		time.Sleep(5 * time.Minute)
		if list, _ := net.Events(next); len(list) > 0 {
			t.Errorf("slow nodes caused membership changes: %v", list)
		}
		if st := net.Node(5).Status(); st.ClockOffset > -3500 || st.ClockOffset < -3700 {
			t.Errorf("a node whose clock is an hour ahead subtracts %f s", -st.ClockOffset)
		}
		if st := net.Node(4).Status(); st.ClockOffset != 0 {
			t.Errorf("a node whose clock is correct adds %f s", st.ClockOffset)
		}
	})
}

// TestPlay executes a random plan, after which the mesh must converge.
func TestPlay(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 6}, func(t *testing.T, net *testnet.Net) {
		plan := testnet.RandomFaults(3, testnet.Faults{Nodes: 6, For: 2 * time.Minute, Last: 20 * time.Second})
		if err := net.Play(t.Context(), plan); err != nil {
			t.Fatal(err)
		}
		converge(t, net)
		list, _ := net.Events(0)
		if n := slices.IndexFunc(list, func(e testnet.Event) bool { return e.Kind == testnet.FaultFailed }); n >= 0 {
			t.Errorf("%s", list[n])
		}
	})
	if err := new(testnet.Net).Play(t.Context(), testnet.Plan{{Kind: testnet.FaultHang, Nodes: []int{3}}}); err == nil || errors.Is(err, context.Canceled) {
		t.Errorf("a fault on a nonexistent node: %v", err)
	}
}
