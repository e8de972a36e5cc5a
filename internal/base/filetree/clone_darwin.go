package filetree

import "golang.org/x/sys/unix"

// clone creates a file that shares the blocks of another, and reports whether it could.
func clone(from, to string) bool { return unix.Clonefile(from, to, 0) == nil }
