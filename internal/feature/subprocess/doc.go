// Package subprocess hosts programs in reusable, killable child processes of the node's own binary.
//
// Compiled WebAssembly cannot be preempted, so a long loop in the node's process would stall its
// garbage collector and with it the replies to probes. Programs therefore never run in the node. A
// [Pool] keeps a few children. Each runs one task at a time, and is killed if its task must stop and
// cannot be interrupted. A [Worker] is a command that stays running to serve many requests, and
// [Pool.Borrow] keeps it warm between them. After [Worker.Keep], it is suspended meanwhile, and stays longer.
//
// A program reads its input from standard input, and writes its result to standard output and its
// log to standard error. The pool carries these streams, and enforces the limits on time and output.
// What a task does is up to the packages wasi and command. Each has a [Program] that describes a task in
// the node, and a [Handler] that runs it in the child.
//
// [ServeIfChild] must be the first call in main and TestMain. After that, use [NewPool] and [Pool.Run].
//
// Concurrency: a Pool is safe for concurrent use, and the nodes in one process may share one. Run calls
// In.Read and Out.Write from one goroutine at a time each, and never after it has returned.
package subprocess
