package testnet_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// Three nodes form a mesh in this process. The mesh has no leader, so it keeps working when its founder is killed.
func Example() {
	ctx := context.Background()
	double := node.MapFunc(func(_ context.Context, x int) (int, error) { return 2 * x, nil })
	net, err := testnet.Start(ctx, testnet.Config{Nodes: 3, Funcs: map[string]node.Func{"double": double}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer net.Close()

	net.Kill(0)
	fmt.Println(node.Map[int, int](ctx, net.Node(1), "double", []int{1, 2, 3}))
	// Output: [2 4 6] <nil>
}

// squares stands for the code under test: a function that uses a node.
func squares(ctx context.Context, n *node.Node) ([]int, error) {
	return node.Map[int, int](ctx, n, "square", []int{1, 2, 3, 4})
}

func square(_ context.Context, n int) (int, error) { return n * n, nil }

// TestSquares checks that squares tolerates a dead node and a hung node.
func TestSquares(t *testing.T) {
	funcs := map[string]node.Func{"square": node.MapFunc(square)}
	simulate(t, testnet.Config{Nodes: 5, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		net.Kill(3)
		net.Hang(4)
		got, err := squares(t.Context(), net.Node(0))
		if err != nil || !slices.Equal(got, []int{1, 4, 9, 16}) {
			t.Fatalf("the squares are %v, %v", got, err)
		}
	})
}

// A test calls Simulate, or Run for real sockets and real time.
func ExampleSimulate() {
	_ = func(t *testing.T) { // a test function in your program
		testnet.Simulate(t, testnet.Config{Nodes: 5}, func(t *testing.T, net *testnet.Net) {
			net.Kill(3)
			if _, err := squares(t.Context(), net.Node(0)); err != nil {
				t.Fatal(err)
			}
		})
	}
}
