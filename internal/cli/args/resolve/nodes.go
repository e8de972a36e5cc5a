package resolve

import (
	"context"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// Nodes replaces the short IDs that meshnode peer ls prints with full ones, which a job needs. It
// keeps all other names.
func Nodes(ctx context.Context, c *localapi.Client, names []string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}
	peers, _, err := c.AllPeers(ctx)
	if err != nil {
		return nil, err
	}
	return render.Map(names, func(name string) string {
		isName := slices.ContainsFunc(peers, func(p api.Peer) bool { return p.Name == name })
		at := slices.IndexFunc(peers, func(p api.Peer) bool { return render.ShortID(p.ID) == name })
		if isName || at < 0 {
			return name
		}
		return peers[at].ID.String()
	}), nil
}
