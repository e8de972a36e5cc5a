package testnet_test

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

func TestMonitorsCountSlots(t *testing.T) {
	t.Parallel()
	running, started := context.WithCancel(t.Context())
	defer started()
	hold := func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
		started()
		<-ctx.Done()
		return ctx.Err()
	}
	net, ctx := start(t, testnet.Config{
		Nodes: 2, Slots: 4, Funcs: map[string]node.Func{"hold": hold}, Roles: map[int][]string{1: {protocol.RoleSubmit}},
	})
	laptop := net.Node(1)
	spec := node.JobSpec{Map: function("hold"), Inputs: []string{text(t, t.TempDir(), "in", 1)}, Require: protocol.Require{Cores: 3}}
	if _, err := laptop.Submit(ctx, spec, nil); err != nil {
		t.Fatal(err)
	}
	select {
	case <-running.Done():
	case <-ctx.Done():
		t.Fatal("the task did not start")
	}

	if got := node.Slots(laptop.Peers()); got != 4 {
		t.Errorf("the mesh has %d slots, want the 4 of the only node that may work", got)
	}
	takesThree := func(u node.Usage) bool { return u.BusySlots == 3 }
	isReported := func() bool { return slices.ContainsFunc(laptop.Activity(ctx).Usage, takesThree) }
	if !lifetime.Poll(ctx, 10*time.Millisecond, isReported) {
		t.Error("no node reports the 3 slots that the task takes")
	}
}
