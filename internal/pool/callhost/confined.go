package callhost

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/protocol"
)

// A session that a confined command opens is sent under this node's identity. Its workers must
// therefore be confined too, and get no more than the command has.

// confinementOf returns what a session's workers need from a sandbox.
func confinementOf(ctx context.Context, spec api.CallSpec) (protocol.Confinement, error) {
	t, confined := tenant.FromContext(ctx)
	switch {
	case !confined:
		return protocol.Confinement{Network: spec.Reserve.Network}, nil
	case spec.Func != "":
		return protocol.Confinement{}, fmt.Errorf("%w: a task in a sandbox cannot call Go functions, which run outside it", api.ErrInput)
	case spec.Reserve.Network && !t.Network:
		return protocol.Confinement{}, fmt.Errorf("%w: a task without network access cannot give it to its workers", api.ErrInput)
	}
	return protocol.Confinement{Tenant: t.Name, Network: t.Network}, nil
}

// withConfinement adds a session's confinement to what it needs from a node.
func withConfinement(needs protocol.Needs, c protocol.Confinement) protocol.Needs {
	needs.Sandbox, needs.Network = c.Tenant != "", c.Network
	return needs
}

// tenantOf returns the tenant of a worker that a member engages.
func (h *Host) tenantOf(from peer.ID, c protocol.Confinement) tenant.Tenant {
	claimed := tenant.Tenant{Name: c.Tenant, Network: c.Network}
	switch {
	case c.Tenant == "":
		return tenant.Of(from, c.Network)
	case from == h.cfg.Cluster.ID():
		return claimed
	}
	return claimed.Via(from)
}

// runnerFor returns how to run the commands of one session, in a sandbox if the node has one.
func (h *Host) runnerFor(from peer.ID, e *protocol.Engage) subprocess.Runner {
	return h.cfg.Tenants.Guard(h.cfg.Children.Run, h.tenantOf(from, e.Confinement))
}
