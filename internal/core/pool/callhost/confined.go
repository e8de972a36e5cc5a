package callhost

import (
	"context"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// A session that a confined command opens is sent under this node's identity. Its workers must
// therefore be confined too, and get no more than the command has.

// confinementOf returns what a session's workers need from a sandbox.
func (h *Host) confinementOf(ctx context.Context, spec api.CallSpec) (protocol.Confinement, error) {
	var t protocol.Confinement
	confined := false
	if h.Commands != nil {
		t, confined = h.Commands.ConfinementOf(ctx)
	}

	switch {
	case !confined:
		return protocol.Confinement{Network: spec.Reserve.Network}, nil
	case spec.Func != "":
		return protocol.Confinement{}, fmt.Errorf("%w: a task in a sandbox cannot call Go functions, which run outside it", api.ErrInput)
	case spec.Reserve.Network && !t.Network:
		return protocol.Confinement{}, fmt.Errorf("%w: a task without network access cannot give it to its workers", api.ErrInput)
	}
	return t, nil
}

// withConfinement adds a session's confinement to what it needs from a node.
func withConfinement(needs protocol.Needs, c protocol.Confinement) protocol.Needs {
	needs.Sandbox, needs.Network = c.Tenant != "", c.Network
	return needs
}
