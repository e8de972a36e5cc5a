//go:build linux || darwin

package tcphost

import "golang.org/x/sys/unix"

// setUnsentLimit is best effort: without the option, messages only wait longer.
func setUnsentLimit(fd uintptr, bytes int) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes)
}
