package checkup

import (
	"fmt"
	"net"
	"strings"

	"github.com/meshnode/meshnode/internal/net/mesh"
)

// port tells whether others can reach this node.
func port(h mesh.Health, reach Reach) []Finding {
	at := strings.Join(h.Listen, ", ")
	if len(h.Listen) < len(h.Wanted) {
		return []Finding{trouble("port", Bad, fmt.Sprintf("it listens on %d of %d addresses: %s", len(h.Listen), len(h.Wanted), orNone(at)),
			"another program may have the port; end this node and start it with another --listen")}
	}
	if onlyLoopback(h.Listen) {
		return []Finding{trouble("port", Warn, "it listens on this machine only, at "+at+": other machines cannot reach it",
			"to let them, end this node and start it with: meshnode start --listen /ip4/0.0.0.0/tcp/"+portOf(h.Listen[0]))}
	}
	switch {
	case reach == ReachPublic:
		return []Finding{ok("port", "listens on %s, and others can reach it", at)}
	case reach == ReachPrivate:
		return []Finding{trouble("port", Warn, "others cannot open connections to it; it listens on "+at, letThrough(h.Listen))}
	case h.Accepted > 0:
		return []Finding{ok("port", "listens on %s; %s came in", at, count(int(h.Accepted), "connection"))}
	}
	return []Finding{neverReached(h, at)}
}

// neverReached is for a node to which nobody has opened a connection. That is
// usual where it was the one that joined. It is a sign of a firewall when there
// are members with whom neither side gets through.
func neverReached(h mesh.Health, at string) Finding {
	m := sortOut(h)
	switch {
	case len(m.apart) > 0:
		return trouble("port", Warn, "nobody has opened a connection to it, and it does not reach "+count(len(m.apart), "live member")+": a firewall may block its port; it listens on "+at, letThrough(h.Listen))
	case m.alive > 0:
		return ok("port", "listens on %s; nobody had to open a connection to it yet, so whether a firewall blocks that is not known", at)
	}
	return ok("port", "listens on %s", at)
}

func letThrough(listen []string) string {
	return "let tcp port " + portOf(listen[0]) + " through this machine's firewall; if the others are beyond a router, forward it there, and start this node with --announce and the router's address and port"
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

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}
