//go:build !unix

package mesh

import "syscall"

// Where ports cannot be shared this way, dials come from any port, and holes
// are not punched.
func sharePort(syscall.RawConn) error { return nil }

func shareDialed(_, _ string, _ syscall.RawConn) error { return nil }

func portTaken(error) bool { return true }
