package testnet_test

import (
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestFiftyNodes forms a mesh of the demo's size. A job must spread over it, and give the exact result on a
// node that did not submit it.
func TestFiftyNodes(t *testing.T) {
	t.Parallel()
	const nodes = 50
	simulate(t, testnet.Config{Nodes: nodes, Funcs: map[string]node.Func{"slow": slowCopy}}, func(t *testing.T, net *testnet.Net) {
		path, want, split := numbers(t, nodes)
		job := mustSubmit(t, t.Context(), net.Node(0), node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split})

		got, end := finish(t, t.Context(), net.Node(nodes-1), job)
		if got != want {
			t.Errorf("the result is %q, want %q", got, want)
		}
		if len(end.Workers) < nodes/5 {
			t.Errorf("only %d nodes have worked", len(end.Workers))
		}
	})
}
