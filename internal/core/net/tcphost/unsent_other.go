//go:build !linux

package tcphost

import (
	"net"
	"time"
)

// limitUnsent returns c, because the limit is implemented only on Linux.
func limitUnsent(c net.Conn) net.Conn { return c }

// setAckTimeout does nothing. The mesh closes a silent connection once its peer is declared dead.
func setAckTimeout(*net.TCPConn, time.Duration) {}

// preferBBR does nothing, because it is implemented only on Linux.
func preferBBR(*net.TCPConn) {}
