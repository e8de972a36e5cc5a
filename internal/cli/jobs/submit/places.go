package submit

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// NodeOf describes what a peer offers to commands.
func NodeOf(p api.Peer) sbatch.Node {
	n := sbatch.Node{ID: p.ID.String(), Name: p.Name, Labels: slices.Concat(p.Labels, p.Platform, p.Capabilities)}
	n.Away = p.State != api.Alive || p.Draining || p.Paused
	isOldSelf := p.Self && !slices.Contains(p.Capabilities, protocol.LabelSchedules) // such a node marks no peer
	n.Outdated = p.Outdated || isOldSelf
	n.NoNetwork = p.Sandbox && !p.SandboxNetwork
	if slices.Contains(p.Kinds, protocol.Exec) && p.Memory > 0 {
		n.Slots = p.Slots
		n.GPUs = len(p.GPUs)
		n.Memory = p.Memory
	}
	return n
}

// WarnOtherPaths names the workers that suit a job and would ignore its places. Later releases warn by themselves.
func WarnOtherPaths(ctx context.Context, c *localapi.Client, need protocol.Require, stderr io.Writer) {
	const maxNamed = 3
	peers, _, _ := c.AllPeers(ctx) // the submission reports a failure
	var old []string
	for _, p := range peers {
		if ignoresPlaces(p, need) {
			old = append(old, render.Printable(p.Name))
		}
	}
	if len(old) > 0 {
		fmt.Fprintf(stderr, "meshnode: warning: on nodes of an earlier release (%s), the job runs in a temporary directory, "+
			"and its files do not appear at your absolute paths; update them\n", render.List(old[:min(len(old), maxNamed)], len(old)))
	}
}

// ignoresPlaces reports whether a peer can get a job's tasks, and would run them without their places.
func ignoresPlaces(p api.Peer, need protocol.Require) bool {
	isEarlier := !slices.Contains(p.Capabilities, protocol.LabelPlaces)
	return isEarlier && len(need.Mounts) == 0 && NodeOf(p).Suits(need)
}
