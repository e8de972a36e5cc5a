//go:build !linux && !darwin && !freebsd

package localapi

import (
	"errors"
	"net"
)

// peerCredentials always fails, so that no peer is trusted without credentials from the kernel.
func peerCredentials(*net.UnixConn) (uid, pid int, err error) { return 0, 0, errors.ErrUnsupported }
