// Package tenant keeps apart the members whose commands a node confines.
//
// Confined commands cannot reach the node's directory. Instead, MESHNODE_DIR names a directory of
// their tenant, which outlasts them:
//
//	sandbox/TENANT/meshnode.sock   a restricted API, which knows the tenant
//	sandbox/TENANT/envs/           the tenant's cache of Python packages
//
// One member therefore cannot change what another member's tasks import.
//
// Concurrency: a Set is safe for concurrent use.
package tenant

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Tenant identifies commands that trust each other.
type Tenant struct {
	// Name is the submitter's peer ID, or for nested work a result of Via.
	Name string
	// Network permits network access. Commands with and without it share nothing, so that one
	// without it cannot leave code for one with it.
	Network bool
}

// Of returns the tenant of a member's own commands.
func Of(member peer.ID, network bool) Tenant { return Tenant{member.String(), network} }

// Via returns the tenant for work that a member submits on behalf of its own tenant t. The member
// could claim any name, so the result differs from every other member's tenants.
func (t Tenant) Via(member peer.ID) Tenant {
	sum := sha256.Sum256([]byte(t.Name))
	return Tenant{member.String() + "-" + hex.EncodeToString(sum[:16]), t.Network}
}

func (t Tenant) dirName() string {
	if t.Network {
		return t.Name + "-network"
	}
	return t.Name
}
