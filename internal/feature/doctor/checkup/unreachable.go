package checkup

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"runtime"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
)

// Why explains why a member is unreachable, and suggests a fix.
func Why(f *dial.Failure) (text, hint string) {
	if f == nil {
		return "no dial has failed yet", "it may be hung, suspended or asleep; check that machine (meshnode doctor)"
	}
	at := cmp.Or(f.Addr, "its address")
	switch f.Cause {
	case dial.CauseRefused:
		return "nothing listens at " + at + " (connection refused)",
			"is meshnode running there? (meshnode start); if it is, a firewall rejects tcp port " + portOf(f.Addr)
	case dial.CauseProxy:
		return explainProxy(at, f.Proxy)
	case dial.CauseStalled:
		return "the connection to " + at + " opens and then stalls on large packets",
			"the path's MTU is probably too small, as through some VPNs: lower the interface's MTU " +
				"(ip link set DEVICE mtu 1280) or let the router clamp the MSS; an overloaded machine can look the same"
	case dial.CauseNoRelay:
		return "it cannot be dialed directly, and no member that both ends can reach relays for it",
			"check that it is running; then start a member that both can dial, without --no-relay, or forward a port to either end"
	case dial.CauseSilent:
		return at + " does not answer (timed out)", "check that the machine is on and still has that address, " +
			"and that firewalls allow tcp port " + portOf(f.Addr)
	case dial.CauseNoRoute:
		if errors.Is(f.Err, syscall.EHOSTUNREACH) { // the network was reached
			return "no machine answers at " + at + " (host unreachable)", "check that the machine is on and still on that network, " +
				"and that firewalls allow tcp port " + portOf(f.Addr) + localNetworkHint(runtime.GOOS)
		}
		return "this machine has no route to " + at, "check this machine's network: cable, Wi-Fi, VPN"
	case dial.CauseTurnedAway:
		return explainRejection(f.Err)
	case dial.CauseRejected:
		if unknown, ok := errors.AsType[*auth.UnvouchedError](f.Err); ok {
			return unknown.Error(), unvouchedHint
		}
		if rejected, ok := errors.AsType[*auth.RejectedError](f.Err); ok {
			return rejected.Error(), "create a new token (meshnode invite) and start that node with it"
		}
	case dial.CauseOutOfDate:
		return "its certificate is not valid by this machine's clock", compareClocksHint
	case dial.CauseOtherNode:
		return "another node answers at " + at, "its address now belongs to another node; " +
			"it will announce its new address when it restarts and reaches any member"
	case dial.CauseStranger:
		return "a program other than meshnode answers at " + at, "stop that program, or start the node on another port (meshnode start --listen)"
	case dial.CauseNoAddress:
		return "its address is unknown", "check that it is running; " +
			"it announces its address to the first member that it reaches (meshnode start, with --join TOKEN if it knows none)"
	}
	text, _, _ = strings.Cut(f.Err.Error(), "\n")
	return text, "compare the address with what meshnode status prints there"
}

// localNetworkHint names the permission without which macOS 15 reports every nearby machine as unreachable.
func localNetworkHint(system string) string {
	if system != "darwin" {
		return ""
	}
	return "; on this Mac, allow meshnode in System Settings, under Privacy & Security, Local Network"
}

// explainProxy explains why an address is unreachable through a proxy too. err may be nil.
func explainProxy(at string, err *tcphost.ProxyError) (text, hint string) {
	hint = "check the proxy's address and credentials in HTTPS_PROXY or ALL_PROXY, that the node is running, " +
		"and that the proxy allows tcp port " + portOf(at) + "; many allow only 443"
	switch {
	case err == nil:
		return at + " cannot be dialed directly or through the proxy", hint
	case err.Proxy == "":
		return at + " cannot be dialed directly, and the proxy is unusable", err.Err.Error()
	}
	return fmt.Sprintf("%s cannot be dialed directly or through the proxy %s: %v", at, err.Proxy, err.Err), hint
}

// portOf returns the port of addr, or a placeholder if it has none.
func portOf(addr string) string {
	if _, port, err := net.SplitHostPort(addr); err == nil {
		return port
	}
	return "of that node"
}

// updateHint is the cure for a member of an unsupported release.
const updateHint = "update meshnode there; the node rejoins automatically"

// explainRejection explains why a member rejected this node.
func explainRejection(err error) (text, hint string) {
	const again = "join again in a new --dir, with a new token (meshnode invite on a member)"
	text = "it refuses this node: " + err.Error()
	if refused, ok := errors.AsType[*auth.RefusedError](err); ok {
		text = "it refuses this node: " + refused.Text
	}
	switch {
	case errors.Is(err, auth.ErrSpent):
		return text, "a token admits one node: " + again
	case errors.Is(err, auth.ErrOlder):
		return "it runs an earlier release of meshnode, which is incompatible with this one", updateHint
	case errors.Is(err, auth.ErrUnvouched):
		return text, "start a member that knows both nodes; or, on that node, run meshnode peer add with this node's address"
	case errors.Is(err, auth.ErrFull):
		return text, "remove some members, or create a second mesh"
	case errors.Is(err, protocol.ErrExpired):
		return text, "compare the clocks of both machines; if they are right, " + again
	case errors.Is(err, protocol.ErrWrongMesh):
		return text, "nodes of different meshes cannot connect: use the --dir that belongs to that mesh, or " + again
	}
	return text, "it does not accept this node's certificate: " + again
}
