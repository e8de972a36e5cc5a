package enter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// loopback is where a forward listens by default.
const loopback = "127.0.0.1"

// Ports names the two ends of a forward.
type Ports struct {
	// Local is the HOST:PORT to listen on. The default is loopback, with Remote's number if that is free.
	Local  string
	Remote int // the default is the job's port
}

// ParsePorts parses [[ADDRESS:]LOCAL:]PORT. An IPv6 address is in brackets, and LOCAL 0 means any free port.
func ParsePorts(text string) (Ports, error) {
	invalid := fmt.Errorf("%q must be PORT, LOCAL:PORT or ADDRESS:LOCAL:PORT, with ports up to %d", text, math.MaxUint16)
	colon := strings.LastIndexByte(text, ':')
	remote, err := strconv.ParseUint(text[colon+1:], 10, 16)
	if err != nil || remote == 0 {
		return Ports{}, invalid
	}
	if colon < 0 {
		return Ports{Remote: int(remote)}, nil
	}
	local := text[:colon]
	if !strings.Contains(local, ":") {
		local = net.JoinHostPort(loopback, local)
	}
	host, port, err := net.SplitHostPort(local)
	if err != nil || host == "" { // an unset variable must not open the port to the network
		return Ports{}, invalid
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return Ports{}, invalid
	}
	return Ports{Local: local, Remote: int(remote)}, nil
}

// listenAt listens on the address that the user chose.
func listenAt(address string, note Note) (net.Listener, error) {
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return nil, cause.WithHint(err, "choose another local port, or 0 for any free one, as in 0:PORT")
	}
	if !ln.Addr().(*net.TCPAddr).IP.IsLoopback() {
		note(fmt.Sprintf("warning: anyone who can reach %s can use the task's port", ln.Addr()))
	}
	return ln, nil
}

// listenFor listens on loopback for a port of a target, with the same number if possible.
func listenFor(ctx context.Context, c *localapi.Client, to target, port int, note Note) (net.Listener, error) {
	peers, _, err := c.AllPeers(ctx)
	if errors.Is(err, route.ErrSandboxed) { // every kind of sandbox allows a free port
		return net.Listen("tcp", net.JoinHostPort(loopback, "0"))
	}
	own, ownErr := net.InterfaceAddrs()
	if err := cmp.Or(err, ownErr); err != nil {
		return nil, err
	}
	// The task may not have opened its port yet, and would fail if the forward took it first.
	taskNeedsIt := slices.ContainsFunc(peers, func(p api.Peer) bool { return to.mayRunOn(p) && sharesPorts(p, own) })
	if taskNeedsIt {
		note(fmt.Sprintf("the task may need port %d of this machine itself, so the forward uses another", port))
	} else if ln, err := net.Listen("tcp", net.JoinHostPort(loopback, strconv.Itoa(port))); err == nil {
		return ln, nil
	} else {
		note(fmt.Sprintf("local port %d is not available (%v), so the forward uses another", port, errors.Unwrap(err)))
	}
	return net.Listen("tcp", net.JoinHostPort(loopback, "0"))
}

// hasNamespaces reports whether a member offers a feature that takes namespaces. Without them, a sandboxed task has
// no ports of its own.
func hasNamespaces(p api.Peer) bool {
	return slices.Contains(p.Capabilities, protocol.LabelRankNetwork) || slices.Contains(p.Capabilities, protocol.LabelImages)
}

// sharesPorts reports whether the tasks of a member may listen on the machine that has the addresses own.
func sharesPorts(p api.Peer, own []net.Addr) bool {
	if p.Sandbox && !p.SandboxNetwork && hasNamespaces(p) {
		return false
	}
	onlyLoopback := true
	for _, addr := range p.Addrs {
		parts := strings.Split(addr, "/") // as in /ip4/192.0.2.7/tcp/4001
		if len(parts) < 3 || net.ParseIP(parts[2]).IsLoopback() {
			continue
		}
		onlyLoopback = false
		isOwn := slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), parts[2]+"/") })
		if isOwn && !slices.Contains(parts, "p2p-circuit") {
			return true
		}
	}
	return p.Self || onlyLoopback
}
