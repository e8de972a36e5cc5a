package loopback

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"golang.org/x/net/netutil"
)

// maxConns bounds the connections that are open at once.
const maxConns = 128

// ErrAddress is wrapped by the errors about an address that is none of this machine's
// own, or has no port.
var ErrAddress = errors.New("it takes a loopback address and a port, like 127.0.0.1:8081 or [::1]:8081")

// CheckAddress fails with ErrAddress unless addr is a loopback address with a port.
func CheckAddress(addr string) error {
	_, err := parse(addr)
	return err
}

func parse(addr string) (at string, err error) {
	host, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil || !isLoopback(host) {
		return "", fmt.Errorf("%q: %w", addr, ErrAddress)
	}
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port), nil
}

// Listen takes a loopback address; port 0 is any that is free. It fails with ErrAddress
// for other addresses. Whoever calls it calls Serve, or closes it.
func Listen(addr string) (net.Listener, error) {
	at, err := parse(addr)
	if err != nil {
		return nil, err
	}
	ln, err := net.Listen("tcp", at)
	if err != nil {
		return nil, fmt.Errorf("opening a port for this machine: %w", err)
	}
	return netutil.LimitListener(ln, maxConns), nil
}

func isLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(host, "["), "]"))
	return err == nil && ip.Unmap().IsLoopback()
}

// Named reports whether a request names its host as programs of this machine do.
func Named(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return isLoopback(host)
}
