// Package lite embeds a small node in a Go program. Every machine runs this program, the first with an empty token:
//
//	double := lite.MapFunc(func(_ context.Context, x int) (int, error) { return 2 * x, nil })
//	n, err := lite.Start(ctx, lite.Config{Dir: dir, Join: token, Funcs: map[string]lite.Func{"double@1": double}})
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer n.Close()
//	fmt.Println(n.Invite(api.InviteOptions{})) // the token for the next machine
//	fmt.Println(lite.Map[int, int](ctx, n, "double@1", []int{1, 2, 3}))
//
// The node runs Go functions and built-in operations, and keeps jobs, blocks and keys. The program links no sandbox,
// WebAssembly, Parquet, SSH or FUSE.
//
// The names that matter are [Start], [Config], [MapFunc], [Map], [Node.Invite], [Node.Submit], [Node.Wait],
// [Node.Result], [Node.Add] and [Node.KV]. Package api has the specs, statuses and errors, and package call
// makes typed and durable calls.
//
// A lite node is a full member. It shares a mesh with the nodes of package node and of the meshnode command, and it
// coordinates, retains and repairs their jobs and files too. Work that it cannot run goes to other nodes, or waits and
// says why. Package node can open the same directory later. All names here are current; none remains only for
// compatibility.
package lite
