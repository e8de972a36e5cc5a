//go:build !unix

package nat

import "syscall"

// On these systems ports cannot be shared, so dials use ephemeral ports and hole punching fails.
func sharePort(syscall.RawConn) error { return nil }

func shareDialed(_, _ string, _ syscall.RawConn) error { return nil }

func portTaken(error) bool { return true }
