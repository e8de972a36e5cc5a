// Package subprocess runs programs in reusable, killable child processes of the node's own binary.
//
// Compiled WebAssembly cannot be preempted, so a long loop in the node's process would stall its
// garbage collector and with it the replies to probes. Programs therefore never run in the node. A
// [Pool] keeps a few children. Each runs one task at a time, either a WASI module or a native
// command, and is killed if its task must stop and cannot be interrupted. A [Worker] is a command
// that stays running to serve many requests, and [Pool.Borrow] keeps it warm between them.
//
// [ServeIfChild] must be the first call in main and TestMain. After that, use [NewPool] and
// [Pool.Run]. [CompileGo] and [CheckWasm] turn a submitted file into a runnable module.
//
// A program reads its input from standard input, and writes its result to standard output and its
// log to standard error. A module can also read the program's files in "/", but has no other access
// to the machine. It has no network, none of the node's environment, a virtual clock, and a random
// source derived from [Run.Seed]. A command runs under `sh -c` in a private directory whose contents
// are removed afterward. It has the rights of the node's user unless [Run.Sandbox] is set. A shellcmd
// command that only starts a program runs without the shell.
//
// Concurrency: a Pool is safe for concurrent use, and the nodes in one process may share one. Run calls
// In.Read and Out.Write from one goroutine at a time each, and never after it has returned.
package subprocess
