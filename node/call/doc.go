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
// All functions and methods are safe for concurrent use. docs/reference/calls.md states the guarantees and limits.
//
// # Values
//
// An item or a result arrives unchanged, or only that item fails, with an error that names the type. This also holds for
// node.Map, and for the calls, queues and pipes of package pool. A value must not change while it is being sent.
//
// The sender encodes exported fields, with their json tags, as JSON or as CBOR. It uses a form only if that decodes to an
// equal value. Invalid UTF-8, NaN, maps with struct keys, and types with MarshalJSON, MarshalText or MarshalBinary
// therefore all arrive. This package checks such methods too, whereas node.Map and pools trust them. The sender and the
// receiver may be built with different releases of Go. These are the special cases:
//
//   - A nonzero unexported field, a channel, a function and a cycle fail.
//   - A field with the tag json:"-" is left out.
//   - An empty slice or map may arrive as nil.
//   - A time.Time keeps its instant and offset, but not the name of its zone.
//   - A protocol buffer arrives if proto.Equal says that it is unchanged. One of the opaque API fails.
//   - An interface arrives if it holds a float64, a string or a bool, or a []any or map[string]any of these. With another
//     type, such as an int or a struct, it fails. In that case node.Map and pools deliver a generic value instead, such as a
//     float64 or a map, if that loses nothing.
package call
