package localapi

import (
	"net"

	"golang.org/x/sys/unix"
)

// peerCredentials returns the user ID and process ID of the peer.
func peerCredentials(c *net.UnixConn) (uid, pid int, err error) {
	cred, err := onSocket(c, func(fd int) (*unix.Ucred, error) {
		return unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err != nil {
		return 0, 0, err
	}
	return int(cred.Uid), int(cred.Pid), nil
}
