// Package workspace builds the directory in which a task runs, and finds what the task changed there.
//
// A node lists the files that many tasks share in a [Source]. The sources of one owner share the [Contents]
// of equal files, so a new one writes only what the others lack. Each of the node's slots has a [Dir], into
// which it copies the files, by reflink where the file system can. After a task, the Dir removes everything
// but the shared files that the task left untouched. For the owner's next task, it applies the difference
// between those and the files that this task wants. Every task therefore has writable files of its own.
//
// What a Dir and the Contents know about their files is only in memory, and is recorded after a file is
// complete. Nothing that a killed process has left behind is used again.
//
// A Dir never follows a symbolic link, because tasks and their jobs choose the links. No process of a
// task may be running while its methods are called. Only Contents is safe for concurrent use.
package workspace
