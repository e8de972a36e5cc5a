// Package node embeds one peer of a mesh in a Go program. Every machine runs this program, the first with an empty
// token:
//
//	double := node.MapFunc(func(_ context.Context, x int) (int, error) { return 2 * x, nil })
//	n, err := node.Start(ctx, node.Config{Dir: dir, Join: token, Funcs: map[string]node.Func{"double@1": double}})
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer n.Close()
//	fmt.Println(n.Invite(node.InviteOptions{})) // the token for the next machine
//	fmt.Println(node.Map[int, int](ctx, n, "double@1", []int{1, 2, 3}))
//
// The names that matter are [Start], [Config], [MapFunc], [Map], [Node.Invite], [Node.Submit], [Node.Wait],
// [Node.Result], [Node.Tree] and [Node.KV]. The package's example, in example_test.go, runs two such nodes.
//
// Start returns when the node is ready. [New] and [Node.Run] do the same in two steps, and then [Node.Ready] says when.
// A program whose node should run WebAssembly or commands must call [ServeChild] at the start of main. If it needs
// neither, package lite is a smaller node. Package call makes typed and durable calls, and pool, dataset and
// script offer other models.
//
// Most types here are aliases, and the comment of each links to the type that has its fields. On the
// command line, "go doc meshnode/api.JobSpec" shows those of [JobSpec].
//
// Once it is ready, all methods of a Node are safe for concurrent use. A Node only adds features to the core and
// forwards to their services; docs/design/architecture.md describes those.
//
// [Faults], Config.Faults, [Node.Kill], [Node.OnlyHere], [Node.EntriesHere] and [Node.EndLeases] are test hooks;
// other programs' tests use package testnet. Config.Guests, Config.Mounts and [Node.Tenants] serve only this module's
// own programs.
package node
