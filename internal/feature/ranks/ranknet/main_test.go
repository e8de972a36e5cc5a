package ranknet

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

func TestMain(m *testing.M) {
	subprocess.ServeIfChild(command.Kind)
	goleak.VerifyTestMain(m)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// testMesh has a Service on each member. They offer only loopback addresses.
type testMesh struct {
	*clustertest.Mesh
	services []*Service
	nodes    []Node
}

func newMesh(t testing.TB, members int) *testMesh {
	m := &testMesh{services: make([]*Service, members), nodes: make([]Node, members)}
	m.Mesh = clustertest.New(t, clustertest.Config{Members: members, Setup: func(member *clustertest.Member) {
		s := New(member.Cluster, member.Group)
		s.candidates = func(rank int) ([]candidate, error) { return []candidate{loopbackCandidate("lo", rank)}, nil }
		m.services[member.Index] = s
		m.nodes[member.Index] = Node{ID: member.ID, Name: string(rune('a' + member.Index))}
	}})
	return m
}
