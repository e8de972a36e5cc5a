// Package seccomp assembles and installs filters of system calls on Linux. Package sandbox decides what
// they allow.
//
// A Filter belongs to one goroutine while it is being built.
package seccomp
