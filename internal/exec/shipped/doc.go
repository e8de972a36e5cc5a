// Package shipped runs the functions of a Go executable that a job has brought to the node.
//
// The node's side is a [Pool], which starts the executable as a command, with the same limits and
// sandbox as any other. The executable's side is [ServeIfWorker], which its main calls first. Such a
// worker process serves one call at a time, and stays for the job's next tasks, because a Go program
// that links a node takes longer to start than most tasks take to run.
//
// The two sides exchange frames on descriptors 3 and 4. The shell redirects standard output to the
// log before the executable starts, so that nothing it prints can reach a result. The worker pulls
// its inputs in chunks, so it can read several streams at different rates, as a join does.
//
// Concurrency: a Pool is safe for concurrent use. Call uses its readers and its output only from
// the calling goroutine, and none of them, nor its log, after it has returned.
package shipped
