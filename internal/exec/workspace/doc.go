// Package workspace builds the directory in which a task runs, and finds what the task changed there.
//
// A node unpacks the files that many tasks share into a [Source] once. Each of its slots has a [Dir],
// into which it copies them, by reflink where the file system can. After a task, the Dir removes
// everything but the shared files that the task left untouched. The next task therefore has writable
// files of its own, and only the changed ones are copied again.
//
// A Dir never follows a symbolic link, because tasks and their jobs choose the links. No process of a
// task may be running while its methods are called. Nothing in this package is safe for concurrent use.
package workspace
