// Package api defines the specs, statuses and errors that a node's services share with their callers.
//
// The names that matter are [JobSpec], [ProgramSpec], [StageSpec], [JobStatus], [Func], [Peer], [FileInfo], [ErrInput],
// [ErrJobFailed] and [ErrNoCapableNode]. With a node n of package lite:
//
//	spec := api.JobSpec{Inputs: []string{"logs"}, Map: api.ProgramSpec{Kind: protocol.Func, Func: "errors@1"}}
//	job, err := n.Submit(ctx, spec)
//	if errors.Is(err, api.ErrNoCapableNode) {
//		log.Fatal("no node has that function")
//	} else if err != nil {
//		log.Fatal(err)
//	}
//	fmt.Println(n.Wait(ctx, job))
//
// No name is here only for compatibility, but some keep an older word: "steward" means coordinator, and "twin" a node
// with the identity of another.
//
// Package node re-exports everything here under the same names, so its users do not need to import this package. It
// holds plain data only: nothing in it does I/O or keeps state.
package api
