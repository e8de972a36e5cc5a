package checkup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
)

// Limits on the members that are dialed while the node is not running.
const (
	maxDialed       = 16 // members, most recently seen first
	maxDialAddrs    = 3  // addresses per member
	dialConcurrency = 8
	// dialTimeout is long enough for any network that can carry a mesh. dialTotalTimeout limits how
	// long the user waits.
	dialTimeout      = 2 * time.Second
	dialTotalTimeout = 10 * time.Second
)

// dialResult is the outcome of dialing one member.
type dialResult struct {
	member mesh.KnownPeer
	addr   string // the address that accepted a connection, or ""
	failed *dial.Failure
}

// dialMembers opens and closes a TCP connection to each member.
func dialMembers(ctx context.Context, known []mesh.KnownPeer) []dialResult {
	ctx, cancel := context.WithTimeout(ctx, dialTotalTimeout)
	defer cancel()
	out := make([]dialResult, min(len(known), maxDialed))
	fanout.Each(dialConcurrency, known[:len(out)], func(i int, member mesh.KnownPeer) { out[i] = dialMember(ctx, member) })
	return out
}

func dialMember(ctx context.Context, member mesh.KnownPeer) dialResult {
	a := dialResult{member: member, failed: &dial.Failure{Cause: dial.CauseNoAddress}}
	proxy := tcphost.ProxyFrom(os.Getenv)
	for _, addr := range member.Addrs[:min(len(member.Addrs), maxDialAddrs)] {
		err := proxy.Probe(ctx, addr, dialTimeout)
		if err == nil {
			return dialResult{member: member, addr: addr}
		}
		a.failed = &dial.Failure{Cause: dial.CauseOf(err), Addr: addr, Err: err}
		a.failed.Proxy, _ = errors.AsType[*tcphost.ProxyError](err)
	}
	return a
}

// knownPeers reports which known members the node could reach if it were started.
func knownPeers(answers []dialResult, all int) []Finding {
	if all == 0 {
		return []Finding{ok("peers", "no other member is known")}
	}
	var out []Finding
	found := 0
	for _, a := range answers {
		if a.addr != "" {
			found++
			continue
		}
		reason, hint := Why(a.failed)
		out = append(out, problem("peers", Warn, memberLabel("", a.member.ID)+" cannot be reached: "+reason, hint))
	}
	text := fmt.Sprintf("known members that accept connections: %d of %d", found, len(answers))
	if all > len(answers) {
		text += fmt.Sprintf(" (%d more were not tried)", all-len(answers))
	}
	if found == 0 {
		return append([]Finding{problem("peers", Warn, text, "start one of them; until then, this node would be alone")}, out...)
	}
	return append([]Finding{ok("peers", "%s", text)}, out[:min(len(out), maxNamed)]...)
}
