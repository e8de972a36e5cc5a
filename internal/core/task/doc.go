// Package task runs a single task of a job on the local node. It reads the task's inputs, runs its
// programs, stores their output, and reports the outcome.
//
// Use [NewRunner] and [Runner.Run]. protocol.StageKind documents the inputs and outputs of each
// kind of task. A program is not run on empty input; its output is then empty. If its programs are
// deterministic, a task produces the same result on every node, regardless of the memory available
// for sorting.
//
// The package itself runs Go functions and built-in operations. A feature adds a [Launcher] for another kind of
// program.
//
// The caller provides block storage and input fetching through [Config] and [Inputs]. Scratch files
// are unlinked when created, so a task leaves nothing behind even if the process is killed.
//
// A Runner is safe for concurrent use and does not limit the number of concurrent tasks. Run waits
// for the goroutines that it starts. A task uses at most about twice [Config].SortMemory, plus
// a few MiB for its output and buffers for the streams that it merges.
package task
