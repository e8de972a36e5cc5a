package tcphost

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// limitUnsent returns c with a limit on its unsent data, or c itself if it is not a socket.
func limitUnsent(c net.Conn) net.Conn {
	if socket, ok := c.(syscall.Conn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			return &unsentConn{Conn: c, socket: linuxSocket{raw}}
		}
	}
	return c
}

// linuxSocket implements socket. It ignores errors: without the limit, messages only wait longer.
type linuxSocket struct{ syscall.RawConn }

func (s linuxSocket) setUnsentLimit(bytes int) {
	_ = s.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
}

func (s linuxSocket) minRTT() (rtt time.Duration) {
	_ = s.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			rtt = time.Duration(info.Min_rtt) * time.Microsecond
		}
	})
	return rtt
}

// setAckTimeout makes the kernel close a connection whose data stays unacknowledged for d.
func setAckTimeout(c *net.TCPConn, d time.Duration) {
	raw, err := c.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
	})
}

// preferBBR selects a congestion control that keeps its rate despite random loss, and keeps the queues of
// routers short. The kernel refuses if it lacks BBR, or does not allow it to this user.
func preferBBR(c *net.TCPConn) {
	raw, err := c.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr")
	})
}
