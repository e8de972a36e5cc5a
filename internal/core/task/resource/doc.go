// Package resource keeps programs within a node's memory and disk space.
//
// A [Share] is one run's claim on the node's [Budget] of memory, and yields the [MemoryLimit] of that
// run. [WatchDisk] limits the size of a directory. The package only measures and decides: its callers
// kill the programs.
//
// Concurrency: a Budget and its claims are safe for concurrent use, and the other types are immutable values.
package resource
