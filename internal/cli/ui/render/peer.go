package render

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// Offline reports whether a member is offline.
func Offline(p api.Peer) bool {
	return p.State == api.Dead || p.State == api.Left || p.State == api.Away
}

// PeersForJSON replaces nil slices with empty ones, so that the JSON has no nulls.
func PeersForJSON(peers []api.Peer) []api.Peer {
	all := make([]api.Peer, 0, len(peers))
	for _, p := range peers {
		p.Addrs = NonNil(p.Addrs)
		p.Labels = NonNil(p.Labels)
		p.Funcs = NonNil(p.Funcs)
		p.Kinds = NonNil(p.Kinds)
		p.Platform = NonNil(p.Platform)
		p.GPUs = NonNil(p.GPUs)
		p.Resources = NonNil(p.Resources)
		all = append(all, p)
	}
	return all
}

// NonNil returns list, or an empty slice if it is nil.
func NonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// IfOnline wraps cell to show a dash for offline and outdated nodes, whose last report is stale.
func IfOnline(cell func(api.Peer) string) func(api.Peer) string {
	return func(p api.Peer) string {
		if Offline(p) || p.State == api.Older {
			return "-"
		}
		return cell(p)
	}
}

// NoLoadReport reports whether the member has not sent a load report yet.
func NoLoadReport(p api.Peer) bool { return p.FreeDisk == 0 && p.FreeMemory == 0 }

// FreeDisk formats a node's free disk space.
func FreeDisk(p api.Peer) string {
	if NoLoadReport(p) {
		return "-"
	}
	return quantity.FormatBytes(p.FreeDisk)
}

// PeerName formats a node's name, marking the local node.
func PeerName(p api.Peer) string {
	if p.Self {
		return p.Name + " *"
	}
	return OrDash(p.Name)
}

// PeerState formats a node's state.
func PeerState(p api.Peer) string {
	if p.State == api.Suspect && p.Doubt != "" {
		return fmt.Sprintf("%s (%s)", p.State, p.Doubt)
	}
	if Offline(p) && p.LastSeen != nil {
		return fmt.Sprintf("%s (seen %s)", p.State, ago(time.Since(*p.LastSeen)))
	}
	if p.State == api.Older {
		return string(p.State) + " (update it)"
	}
	if p.Draining {
		return string(p.State) + " (drained)"
	}
	if p.Paused {
		return string(p.State) + " (paused)"
	}
	return string(p.State)
}

// Latency formats a node's round-trip time.
func Latency(p api.Peer) string {
	if p.Latency <= 0 {
		return "-"
	}
	return strconv.FormatFloat(1000*p.Latency, 'f', 1, 64) + " ms"
}

// ExecMode returns how a member runs native commands.
func ExecMode(p api.Peer) string {
	switch {
	case len(p.Kinds) == 0: // it has not reported yet
		return "-"
	case !slices.Contains(p.Kinds, protocol.Exec):
		return "no"
	case !p.Sandbox && !p.Self && p.LastSeen == nil: // only the member itself reports its sandbox
		return "yes"
	case !p.Sandbox:
		return "full"
	case p.SandboxNetwork:
		return "sandbox+net"
	}
	return "sandbox"
}

// GPUs formats how many of a node's GPUs are wholly or partly reserved.
func GPUs(p api.Peer) string {
	if len(p.GPUs) == 0 {
		return "-"
	}
	busy := 0
	for _, g := range p.GPUs {
		if g.Busy() {
			busy++
		}
	}
	return fmt.Sprintf("%d/%d", busy, len(p.GPUs))
}
