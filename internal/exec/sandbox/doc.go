// Package sandbox confines commands on Linux, without root and without namespaces.
//
// A node calls [NewPolicy] once. For each command, a helper process opens a [Box] and starts the
// command in it. There are four layers:
//
//   - The command has no capabilities and cannot gain any (no_new_privs).
//   - Landlock limits the files that it opens, creates and removes, and the processes that it can
//     inspect.
//   - A seccomp filter refuses the system calls that Landlock does not cover.
//   - A supervisor decides the calls that are safe only for some targets: signals, file attributes,
//     connections and POSIX shared memory. Another thread of the command can change a path or a
//     descriptor after it was checked, so the supervisor makes such calls itself, on its own copy.
//
// The first three are properties of a thread, and children inherit them. A Box therefore confines
// one thread of the helper and forks from it, which is much faster than running another program
// that confines itself.
//
// The helper must be a subreaper whose only descendants are the processes of one Box.
//
// Concurrency: a Policy is read-only once it is in use. A Box belongs to one goroutine.
package sandbox
