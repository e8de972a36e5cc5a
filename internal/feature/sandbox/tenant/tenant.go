// Package tenant keeps apart the members whose commands a node confines.
//
// Confined commands cannot reach the node's directory. Instead, MESHNODE_DIR names a directory of
// their tenant, which outlasts them:
//
//	sandbox/TENANT/meshnode.sock   a restricted API, which knows the tenant
//	sandbox/TENANT/pkgs/           its packages and environments, which only the node writes
//	sandbox/TENANT/envs/           the cache that its commands write
//
// One member therefore cannot change what another member's tasks import.
//
// Concurrency: a Set is safe for concurrent use.
package tenant

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
)

// maxChain limits the members in a tenant's name. A longer name is replaced by its digest.
const maxChain = 8

// Tenant identifies commands that trust each other.
type Tenant struct {
	// Name is the submitter's peer ID. For nested work, the nodes that passed it on follow, after slashes.
	Name string
	// Network permits network access. Commands with and without it share nothing, so that one
	// without it cannot leave code for one with it.
	Network bool
	// Sealed commands get no cache, so nothing that the submitter's other commands write reaches them. They
	// have no network.
	Sealed bool
}

// Of returns the tenant of a member's own commands.
func Of(member peer.ID, network bool) Tenant { return Tenant{Name: member.String(), Network: network} }

// Via returns the tenant for work that a member submits on behalf of its own tenant t. The member
// could claim any name, so the result differs from every other member's tenants, and has no right
// that the member lacks.
func (t Tenant) Via(member peer.ID) Tenant {
	chain := strings.SplitN(t.Name, "/", maxChain)
	if len(chain) == maxChain {
		chain = []string{digest(t.Name)}
	}
	others := slices.DeleteFunc(chain[1:], func(id string) bool { return id == member.String() })
	return Tenant{Name: strings.Join(slices.Concat(chain[:1], others, []string{member.String()}), "/"), Network: t.Network}
}

// Check returns an error if the submitter, or a node that passed the work on, has been removed or lacks a role.
// The role may be "".
func (t Tenant) Check(members []api.Admission, role string) error {
	who := "its submitter"
	for id := range strings.SplitSeq(t.Name, "/") {
		var member api.Admission
		if i := slices.IndexFunc(members, func(a api.Admission) bool { return a.ID.String() == id }); i >= 0 {
			member = members[i]
		}
		switch {
		case member.Removed != nil:
			return errors.New(who + " was removed from the mesh")
		case role != "" && !slices.Contains(member.Roles, role):
			return fmt.Errorf("%s is not known to have the role %s", who, role)
		}
		who = "the node of its parent task"
	}
	return nil
}

// dirName is safe for any name that a member claims, because the last ID is authentic.
func (t Tenant) dirName() string {
	name := t.Name
	if i := strings.LastIndexByte(name, '/'); i >= 0 {
		name = name[i+1:] + "-" + digest(name[:i])
	}
	switch {
	case t.Network:
		return name + "-network"
	case t.Sealed:
		return name + "-sealed"
	}
	return name
}

func digest(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:16])
}

type contextKey struct{}

// NewContext marks the requests that are made with the result as those of t's commands.
func NewContext(ctx context.Context, t Tenant) context.Context {
	return context.WithValue(ctx, contextKey{}, t)
}

// FromContext returns the tenant of a request, unless the node's owner has made it.
func FromContext(ctx context.Context) (t Tenant, confined bool) {
	t, confined = ctx.Value(contextKey{}).(Tenant)
	return t, confined
}
