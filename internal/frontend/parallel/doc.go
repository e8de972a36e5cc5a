// Package parallel speaks the language of GNU parallel: input sources and how they
// are combined, replacement strings and their quoting, blocks of standard input,
// job logs, and when to halt. It runs nothing.
//
// Enter it through [ParseSources] and [Combine] for what there is to do,
// [Parse] for the command, [Cutter] for standard input in blocks, [OpenLog] for
// the log, and [ParseHalt]. What it does differently from GNU parallel, its
// comments say where it does it.
//
// Nothing in it is safe for use by several goroutines at once.
package parallel
