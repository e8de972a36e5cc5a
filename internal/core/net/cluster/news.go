package cluster

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

// News tells whether a stationary node may have missed writes while it was stopped. That is so until it has reached a
// majority of the stationary storing nodes. A portable node is expected to work alone, and never waits. News is safe for
// concurrent use.
type News struct {
	cluster *Cluster
	until   time.Time
	arrived chan struct{}
}

// NewNews returns the News of a node that is starting, and waits for the others at most for the given time.
func NewNews(c *Cluster, wait time.Duration) *News {
	return &News{cluster: c, until: time.Now().Add(wait), arrived: make(chan struct{})}
}

// Run returns when the node has reached a majority, or ctx is done.
func (n *News) Run(ctx context.Context) {
	for changed := n.cluster.Changed(); len(n.awaited()) > 0; changed = n.cluster.Changed() {
		if !lifetime.Await(ctx, changed) {
			return
		}
	}
	close(n.arrived)
}

// awaited returns the names of the offline stationary nodes, unless this node needs none of them.
func (n *News) awaited() (names []string) {
	c := n.cluster
	if lifetime.IsClosed(n.arrived) || c.Portable(c.ID()) || !c.HasRole(c.ID(), protocol.RoleStore) {
		return nil
	}
	stationary, alive := c.Stores().Stationary, c.Alive()
	for _, id := range stationary {
		if id != c.ID() && !slices.Contains(alive, id) {
			names = append(names, cmp.Or(c.Marks().Of(id).Name, id.String()))
		}
	}
	if 2*len(names) < len(stationary) {
		return nil
	}
	return names
}

// Await returns when the node has reached a majority, or has waited long enough. It fails only if ctx ends first.
func (n *News) Await(ctx context.Context) error {
	if time.Now().After(n.until) || len(n.awaited()) == 0 {
		return nil
	}
	limited, cancel := context.WithDeadline(ctx, n.until)
	defer cancel()
	lifetime.Await(limited, n.arrived)
	return ctx.Err()
}

// Behind returns nil once the node has reached a majority.
func (n *News) Behind() *api.Behind {
	names := n.awaited()
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	behind := &api.Behind{Offline: names}
	if time.Now().Before(n.until) {
		behind.HeldUntil = n.until.UTC()
	}
	return behind
}
