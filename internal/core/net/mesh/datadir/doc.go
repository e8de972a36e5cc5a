// Package datadir reads and writes the files in which a node keeps its keys and its knowledge of
// the mesh. Writes are atomic. A damaged file yields a [FileError] that tells the user how to
// recover. A [Backup] describes a copy of the node's directory, and [Restore] prepares that for a start.
//
// A [Dir] is only a path. Callers must serialize their own read-modify-write cycles.
package datadir
