// Package call hands typed Go functions to a mesh: one call as a durable background job, or many at once.
//
// The names that matter are [Define], [Funcs], [Func.Submit], [Func.Job], [Job.Wait], [Func.SubmitAll], [Func.Map],
// [Func.List], [Key], [Backoff], [Permanent], [Node] and [Put]. No name is here only for compatibility. Every machine runs
// this program, with a node of package node or lite, and the first with an empty token:
//
//	var double = call.Define("double@1", func(_ context.Context, x int) (int, error) { return 2 * x, nil })
//
//	n, err := node.Start(ctx, node.Config{Dir: dir, Join: token, Funcs: call.Funcs(double)})
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer n.Close()
//	job, err := double.Submit(ctx, n, 21) // three nodes now have the call on their disks
//	if err != nil {
//		log.Fatal(err)
//	}
//	fmt.Println(double.Job(n, job.ID).Wait(ctx)) // on any node, after any restart
//	fmt.Println(double.Map(ctx, n, []int{1, 2, 3}))
//
// A function runs at least once for each call, and more often if it fails or its node is lost. Only one run gives the
// result.
//
// A function may itself submit and map, through the node that [Node] returns. While it waits, others use its slot.
//
// Items and results travel as JSON, or as CBOR where JSON would change them. If neither keeps a value, as with an
// unexported field or an int in an interface, that item fails with an error that names the type. Nil and empty slices
// and maps count as equal, a time keeps its offset but not the name of its zone, and a field with the tag json:"-" is
// left out.
//
// All functions and methods are safe for concurrent use. docs/reference/calls.md has the details.
package call
