package localapi

import (
	"errors"
	"fmt"
	"net"
)

// checkPeer returns ErrForbidden unless the kernel reports a trusted user at the other end of c.
// Own is the caller's user ID.
func checkPeer(c *net.UnixConn, own int) error {
	uid, _, err := peerCredentials(c)
	if err != nil {
		return fmt.Errorf("%w: cannot determine its owner: %w", ErrForbidden, err)
	}
	if !trusted(uid, own) {
		return fmt.Errorf("%w: user %d, this process runs as %d", ErrForbidden, uid, own)
	}
	return nil
}

// trusted reports whether both sides are the same user, or either side is root.
func trusted(uid, own int) bool { return uid == own || uid == 0 || own == 0 }

// onSocket calls get with the connection's descriptor.
func onSocket[T any](c *net.UnixConn, get func(fd int) (T, error)) (got T, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return got, err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { got, failed = get(int(fd)) })
	return got, errors.Join(err, failed)
}
