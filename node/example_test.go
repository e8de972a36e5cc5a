package node_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// One node founds a mesh, and a second joins it with an invitation. Both have registered the function, so
// either may run its calls. In a real mesh, each node is a program on its own machine.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "meshnode-") // a real node keeps its directory, and so its identity
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	loopback := []string{"/ip4/127.0.0.1/tcp/0"} // omit Listen and NoNAT to admit other machines

	double := node.MapFunc(func(_ context.Context, x int) (int, error) { return 2 * x, nil })
	funcs := map[string]node.Func{"double@1": double}
	first, err := node.Start(ctx, node.Config{Dir: dir + "/first", Funcs: funcs, Listen: loopback, NoNAT: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer first.Close()

	token, err := first.Invite(node.InviteOptions{})
	if err != nil {
		fmt.Println(err)
		return
	}
	second, err := node.Start(ctx, node.Config{Dir: dir + "/second", Join: token, Funcs: funcs, Listen: loopback, NoNAT: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer second.Close()

	fmt.Println(node.Map[int, int](ctx, second, "double@1", []int{1, 2, 3}))
	// Output: [2 4 6] <nil>
}

// A node without an invitation founds a mesh. Others join it with Config.Join.
func ExampleStart() {
	dir, err := os.MkdirTemp("", "meshnode-") // a real node keeps its directory, and so its identity
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)

	n, err := node.Start(context.Background(), node.Config{
		Dir: dir, Name: "first", Slots: 2,
		Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoNAT: true, // omit both to admit other machines
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer n.Close()
	for _, p := range n.Peers() {
		fmt.Println(p.Name, "has", p.Slots, "slots")
	}
	// Output: first has 2 slots
}

// Every node that runs the program registers the function, and any of them can map it.
func ExampleMap() {
	ctx := context.Background()
	parse := node.MapFunc(func(_ context.Context, text string) (int, error) { return strconv.Atoi(text) })
	// These three nodes stand for machines that call node.Start with the same Funcs.
	net, err := testnet.Start(ctx, testnet.Config{Nodes: 3, Funcs: map[string]node.Func{"parse": parse}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer net.Close()

	fmt.Println(node.Map[string, int](ctx, net.Node(0), "parse", []string{"1", "20", "300"}))

	_, err = node.Map[string, int](ctx, net.Node(0), "parse", []string{"1", "two"})
	if failed, ok := errors.AsType[*node.ItemError](err); ok {
		fmt.Println("item", failed.Index, "failed:", failed.Text)
	}
	// Output:
	// [1 20 300] <nil>
	// item 1 failed: strconv.Atoi: parsing "two": invalid syntax
}
