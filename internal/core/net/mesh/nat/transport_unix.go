//go:build unix

package nat

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// sharePort lets this user's other sockets bind the port of c, if they enable sharing too.
func sharePort(c syscall.RawConn) error {
	var err error
	if cerr := c.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
	}); cerr != nil {
		return cerr
	}
	return err
}

func shareDialed(_, _ string, c syscall.RawConn) error { return sharePort(c) }

// portTaken reports whether a dial might succeed from another port.
func portTaken(err error) bool {
	return errors.Is(err, unix.EADDRINUSE) || errors.Is(err, unix.EADDRNOTAVAIL)
}
