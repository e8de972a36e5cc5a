package checkup

import (
	"errors"
	"net"
	"strings"

	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/protocol"
)

// Why says in plain words why a member cannot be reached, and what to do.
func Why(f *mesh.DialFailure) (text, hint string) {
	if f == nil {
		return "no dial has failed yet", "it may hang, or be stopped or asleep: look there with: meshnode doctor"
	}
	at := f.Addr
	if at == "" {
		at = "its address"
	}
	switch f.Cause {
	case mesh.CauseRefused:
		return "nothing listens at " + at + " (connection refused)", "is meshnode running there? (meshnode start)"
	case mesh.CauseSilent:
		return at + " does not answer (timed out)", "is that machine on, and still at that address? If it is, a firewall on the way must let tcp port " + portOf(f.Addr) + " through"
	case mesh.CauseNoRoute:
		return "this machine has no route to " + at, "look at this machine's network: cable, Wi-Fi, VPN"
	case mesh.CauseTurnedAway:
		return turnedAway(f.Err)
	case mesh.CauseOtherNode:
		return "another node answers at " + at, "it has moved, and another one took its address: it tells its new one as soon as it runs again and finds any member"
	case mesh.CauseStranger:
		return "something that is no meshnode answers at " + at, "another program has its port there: end that program, or start the node with another port (meshnode start --listen)"
	case mesh.CauseNoAddress:
		return "nobody knows its address", "is it running? It tells its address to the first member that it finds (meshnode start, with --join TOKEN if it knows none)"
	}
	text, _, _ = strings.Cut(f.Err.Error(), "\n")
	return text, "compare the address with what meshnode status prints there"
}

// portOf is the port of an address, or a word for it.
func portOf(addr string) string {
	if _, port, err := net.SplitHostPort(addr); err == nil {
		return port
	}
	return "of that node"
}

// turnedAway says why a member did not let this node in.
func turnedAway(err error) (text, hint string) {
	const again = "join again in a new --dir, with a new token (meshnode invite on a member)"
	text = "it refuses this node: " + err.Error()
	var refused *mesh.RefusedError
	if errors.As(err, &refused) {
		text = "it refuses this node: " + refused.Text
	}
	switch {
	case errors.Is(err, mesh.ErrSpent):
		return text, "a token admits one node: " + again
	case errors.Is(err, mesh.ErrOlder):
		return "it runs an earlier release of meshnode, which does not mix with this one", "update meshnode there: it comes back by itself"
	case errors.Is(err, mesh.ErrFull):
		return text, "let some members leave, or found a second mesh"
	case errors.Is(err, protocol.ErrExpired):
		return text, "compare the clocks of both machines; if they are right, " + again
	case errors.Is(err, protocol.ErrWrongMesh):
		return text, "two nodes of two meshes never connect: use the --dir that belongs to that mesh, or " + again
	}
	return text, "it does not accept this node's certificate: " + again
}
