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
	return isEarlier && len(need.Mounts) == 0 && sbatch.NodeOf(p).Suits(need)
}
