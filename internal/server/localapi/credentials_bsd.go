//go:build darwin || freebsd

package localapi

import (
	"net"

	"golang.org/x/sys/unix"
)

// peerCredentials returns the user ID of the peer. Its process ID is 0, because LOCAL_PEERCRED does
// not include it.
func peerCredentials(c *net.UnixConn) (uid, pid int, err error) {
	cred, err := onSocket(c, func(fd int) (*unix.Xucred, error) {
		return unix.GetsockoptXucred(fd, unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	})
	if err != nil {
		return 0, 0, err
	}
	return int(cred.Uid), 0, nil
}
