//go:build e2e

package callhost

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/engine"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

// startHosts starts members with the function "where", which returns the name of its node.
func startHosts(t *testing.T, members int) (hosts []*Host, mesh *clustertest.Mesh) {
	has := protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Func}, Funcs: []string{"where@1"}, Cores: 1, Memory: 1 << 30}
	mesh = clustertest.New(t, clustertest.Config{Members: members, Capabilities: has, Setup: func(m *clustertest.Member) {
		store, replicas := jobtest.Storage(t, m)
		where := mapfunc.Adapt(func(context.Context, int) (string, error) { return m.Cluster.Name(), nil })
		runner := task.NewRunner(task.Config{Store: store, Funcs: map[string]task.Func{"where@1": where}, Dir: m.Dir})
		e, err := engine.New(engine.Config{Cluster: m.Cluster, Store: store, Ledgers: ledger.NewStore(store, m.Logger),
			Replicas: replicas, Runner: runner, Group: m.Group, Logger: m.Logger})
		jobtest.Must(t, err)
		m.Run(e.Run)
		h := New(Config{Cluster: m.Cluster, Store: store, Replicas: replicas, Runner: runner, NewSlot: e.NewSlot, Group: m.Group, Logger: m.Logger, Dir: m.Dir})
		hosts = append(hosts, h)
	}})
	return hosts, mesh
}

// where calls the function in a session that spec modifies, and returns the node that answered.
func where(ctx context.Context, h *Host, spec api.CallSpec) ([]string, error) {
	m := &mapfunc.Mesh{Group: h.cfg.Group, CheckAncestors: h.CheckAncestors, RemoteSlots: h.RemoteSlots, Open: func(ctx context.Context, base api.CallSpec, to calls.Listener) (*calls.Session, error) {
		spec.Func = base.Func
		return h.Open(ctx, spec, to)
	}}
	return mapfunc.Map[int, string](ctx, m, "where", []int{0}, mapfunc.Released(api.MapOptions{}))
}

func TestSessionRunsOnChosenNode(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		hosts, mesh := startHosts(t, 3)
		for want, spec := range map[string]api.CallSpec{"node0": {Here: true}, "node1": {Node: "node1"}, "node2": {Node: mesh.ID(2).String()}} {
			if got, err := where(t.Context(), hosts[0], spec); err != nil || !slices.Equal(got, []string{want}) {
				t.Errorf("got %q, %v; want %s", got, err, want)
			}
		}
	})
}

func TestSessionErrors(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		hosts, mesh := startHosts(t, 3)
		mesh.Drain(2, true)
		for name, c := range map[string]struct {
			spec api.CallSpec
			want error
		}{
			"a command and a function": {api.CallSpec{Command: "true"}, api.ErrInput},
			"negative workers":         {api.CallSpec{Workers: -1}, api.ErrInput},
			"an invalid slot":          {api.CallSpec{Inside: "x"}, api.ErrInput},
			"an unknown node":          {api.CallSpec{Node: "other"}, api.ErrNoCapableNode},
			"a draining node":          {api.CallSpec{Node: "node2"}, api.ErrNoCapableNode},
			"a missing label":          {api.CallSpec{Require: []string{"gpu"}}, api.ErrNoCapableNode},
		} {
			if _, err := where(t.Context(), hosts[0], c.spec); !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		}
		unknown := api.CallSpec{Reserve: protocol.Require{Nodes: []string{"lab9"}}}
		if _, err := where(t.Context(), hosts[0], unknown); err == nil || !strings.HasSuffix(err.Error(), "no live node is named lab9") {
			t.Errorf("an unknown required node: got %v", err)
		}
		mesh.SetRoles(0, protocol.RoleWork)
		if _, err := where(t.Context(), hosts[0], api.CallSpec{Node: "node1"}); err == nil || !strings.Contains(err.Error(), "lacks the role submit") {
			t.Errorf("a caller that may not submit: got %v", err)
		}
		if _, err := where(t.Context(), hosts[0], api.CallSpec{}); err == nil || !strings.Contains(err.Error(), "lacks the role submit") {
			t.Errorf("a caller that may not submit, on any node: got %v", err)
		}
		if got, err := where(t.Context(), hosts[0], api.CallSpec{Inside: insideTask}); err != nil || !slices.Equal(got, []string{"node0"}) {
			t.Errorf("a nested pool on a node that may not submit ran on %q, %v; want that node", got, err)
		}
	})
}
