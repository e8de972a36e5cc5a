// Package pool lets a Go program that embeds a node use the mesh like one machine with many cores.
// A [Pool] calls one of the program's functions on any node that has a free slot.
//
// The names that matter are [New], [Options], [Pool.Map], [Pool.Apply], [Pool.ApplyAsync], [Pool.IMap], [Pool.Close],
// [OpenQueue], [NewPipe] and [Share]. No name is here only for compatibility.
//
//	square := node.MapFunc(func(_ context.Context, x int) (int, error) { return x * x, nil })
//	n, err := node.Start(ctx, node.Config{Dir: dir, Funcs: map[string]node.Func{"square": square}})
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer n.Close()
//	squares, err := pool.New[int, int](n, "square", pool.Options{})
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer squares.Close()
//	fmt.Println(squares.Map(ctx, []int{1, 2, 3}))
//
// A pool is for work that the program waits for. Calls are not replicated or signed, so one takes a
// fraction of a millisecond, and they end with the program. For work that must outlive the program,
// use a job: see packages call and dataset.
//
// Each item yields exactly one value, even if nodes die or hang, because other nodes retry their
// items. A function may therefore be called more than once with the same item.
//
// A function that uses a pool itself must pass on its context, which frees its slot while it waits.
//
// Concurrency: all methods are safe for concurrent use.
package pool
