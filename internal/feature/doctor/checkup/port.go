package checkup

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	"github.com/meshnode/meshnode/internal/core/net/mesh"
)

// port checks that other members can connect to this node.
func port(h mesh.Health, reach Reach) []Finding {
	at := strings.Join(h.Listen, ", ")
	if len(h.Listen) < len(h.Wanted) {
		return []Finding{problem("port", Bad, fmt.Sprintf("listens on only %d of %d addresses: %s", len(h.Listen), len(h.Wanted), cmp.Or(at, "none")),
			"another program may be using the port; restart this node with another --listen")}
	}
	if onlyLoopback(h.Listen) {
		return []Finding{problem("port", Warn, "listens only on loopback ("+at+"): other machines cannot reach this node",
			"to accept them, restart this node with: meshnode start --listen /ip4/0.0.0.0/tcp/"+portOf(h.Listen[0]))}
	}
	switch {
	case reach == ReachPublic:
		return []Finding{ok("port", "listens on %s, and others can reach it", at)}
	case reach == ReachPrivate:
		return []Finding{problem("port", Warn, "other members cannot connect to this node; it listens on "+at, firewallHint(h.Listen))}
	case h.Accepted > 0:
		return []Finding{ok("port", "listens on %s; %s accepted", at, count(int(h.Accepted), "connection"))}
	}
	return []Finding{neverReached(h, at)}
}

// neverReached handles a node that has accepted no connection. That is normal for the node that
// joined, but suggests a firewall if some live member is unreachable in both directions.
func neverReached(h mesh.Health, at string) Finding {
	m := groupPeers(h)
	switch {
	case len(m.unreachable) > 0:
		return problem("port", Warn, "no member has connected to this node, and it cannot reach "+count(len(m.unreachable),
			"live member")+": a firewall may block its port; it listens on "+at, firewallHint(h.Listen))
	case m.alive > 0:
		return ok("port", "listens on %s; no member has needed to connect yet, so the firewall is untested", at)
	}
	return ok("port", "listens on %s", at)
}

func firewallHint(listen []string) string {
	return "allow tcp port " + portOf(listen[0]) + " through this machine's firewall; behind a router, " +
		"forward the port and start this node with --announce set to the router's address and port"
}

func onlyLoopback(listen []string) bool {
	for _, addr := range listen {
		host, _, err := net.SplitHostPort(addr)
		if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
			return false
		}
	}
	return len(listen) > 0
}
