package attach

import (
	"fmt"
	"net"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// maxClaims limits the attempts to claim a port that the kernel has called free.
const maxClaims = 16

// ClaimPort returns a free port of the machine, which is the preferred one if possible. That may be 0. Until release is
// called, no other command of any node on this machine gets the port, even if nothing listens on it yet.
func ClaimPort(preferred int) (port int, release func(), err error) {
	if runtime.GOOS != "linux" { // see ProbeListeners
		return preferred, func() {}, nil
	}
	for range maxClaims {
		if port, err = tryBind(preferred); err == nil {
			// An abstract name belongs to the same network as the port, and vanishes with its process.
			var claim net.Listener
			if claim, err = net.Listen("unix", "@meshnode-port-"+strconv.Itoa(port)); err == nil {
				return port, func() { claim.Close() }, nil
			}
		}
		preferred = 0
	}
	return 0, nil, err
}

// tryBind binds a port on all addresses for a moment, without listening. For 0, the kernel chooses it.
func tryBind(port int) (bound int, err error) {
	var address unix.Sockaddr = &unix.SockaddrInet6{Port: port}
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM, 0) // no command runs yet that could inherit it
	if err == nil {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 0) // the usual default
	} else {
		address = &unix.SockaddrInet4{Port: port}
		if fd, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0); err != nil {
			return 0, err
		}
	}
	defer unix.Close(fd)
	if port != 0 { // like most servers, ignore the connections of an earlier one
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	}
	if err := unix.Bind(fd, address); err != nil {
		return 0, err
	}
	address, err = unix.Getsockname(fd)
	switch a := address.(type) {
	case *unix.SockaddrInet4:
		return a.Port, nil
	case *unix.SockaddrInet6:
		return a.Port, nil
	}
	return 0, fmt.Errorf("reading the address of a socket: %w", err)
}
