// Package dataset provides distributed collections on a mesh, similar to Spark's RDDs.
//
// The names that matter are [Define], [Init], [Connect], [Pipeline.RunOn], [Text], [Map], [FlatMap], [ReduceByKey],
// [Join] and [Result]. No name is here only for compatibility.
//
// A program defines named pipelines with [Define], and runs them on the mesh of the machine's node:
//
//	var wordCount = dataset.Define("wordcount", func(f *dataset.Flow, path string) dataset.Set[dataset.Pair[string, int]] {
//		words := dataset.FlatMap(dataset.Text(f, path), strings.Fields)
//		ones := dataset.Map(words, func(w string) dataset.Pair[string, int] { return dataset.PairOf(w, 1) })
//		return dataset.ReduceByKey(ones, func(a, b int) int { return a + b }, dataset.Partitions(4))
//	})
//
//	func main() {
//		dataset.Init()
//		mesh, err := dataset.Connect("")
//		if err != nil {
//			log.Fatal(err)
//		}
//		ctx := context.Background()
//		result, err := wordCount.RunOn(ctx, mesh, "docs")
//		if err != nil {
//			log.Fatal(err)
//		}
//		for pair, err := range result.All(ctx) {
//			fmt.Println(pair, err)
//		}
//	}
//
// The job ships the program's executable to the nodes of the same platform that allow commands; see
// [Init]. Alternatively, every machine runs the program, and embeds a node with [Funcs] in its
// configuration. [Pipeline.Run] then runs the tasks inside those nodes.
//
// # Execution
//
// Each run of a pipeline is one job. Once submitted, it survives the loss of any node, including
// the submitter. The pipeline function only describes sets and computes nothing. Consecutive
// operations on a partition run in one task, with no encoding between them.
//
// Closures are not sent over the network. Every task calls the pipeline function with the same
// argument, and so builds the same closures. A node that builds different sets fails its tasks with
// an error. With [Funcs], only nodes that run the same binary receive tasks, unless the pipeline's
// name ends in a version, as in "wordcount@v1".
//
// # Rules for functions
//
// Functions must be deterministic. They must not depend on the time, unseeded random numbers, map
// iteration order or other goroutines. They must not modify an element or a [Value], because other
// functions read those too. A task may run twice, and closures share no state between tasks. A
// panic or an error fails the job, and reports the operation's name and line.
//
// # Types
//
// Elements can be numbers, bools and strings; slices, arrays, maps, structs and pointers of those;
// or types that implement encoding.BinaryMarshaler and encoding.BinaryUnmarshaler. Keys can be
// strings, []byte, bools and numbers, or arrays, pairs and structs of those. Other types are
// rejected when the pipeline runs. So are structs with unexported fields, because those fields
// would be lost. As keys, the two floating-point zeros are equal, and so are all NaNs.
//
// # Concurrency
//
// A [Pipeline], a [Mesh] and a [Result] are safe for concurrent use. A [Flow] and its sets are valid
// only during the call of the pipeline function that created them.
package dataset
