package submit

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// WarnOtherPaths names the workers that would ignore a job's places. Later releases warn by themselves.
func WarnOtherPaths(ctx context.Context, c *localapi.Client, stderr io.Writer) {
	const maxNamed = 3
	peers, _, _ := c.AllPeers(ctx) // the submission reports a failure
	var old []string
	for _, p := range peers {
		if slices.Contains(p.Kinds, protocol.Exec) && !slices.Contains(p.Capabilities, protocol.LabelPlaces) {
			old = append(old, render.Printable(p.Name))
		}
	}
	if len(old) > 0 {
		fmt.Fprintf(stderr, "meshnode: warning: on nodes of an earlier release (%s), the job runs in a temporary directory, "+
			"and its files do not appear at your absolute paths; update them\n", render.List(old[:min(len(old), maxNamed)], len(old)))
	}
}
