//go:build !linux

package tcphost

import "net"

// limitUnsent returns c, because the limit is implemented only on Linux.
func limitUnsent(c net.Conn) net.Conn { return c }
