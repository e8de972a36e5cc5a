// Package cluster is the view of the mesh that a node's services share: which members can store
// data or run tasks, which regions exist, what time it is, and how to send an RPC to several
// members at once.
//
// A [Cluster] adds these to a [Membership], which is a mesh.Mesh in a node and a fake from package
// clustertest in the tests of a service. All methods are safe for concurrent use.
package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/mark"
	"github.com/meshnode/meshnode/internal/core/net/mesh/people"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// Membership is the part of mesh.Mesh that services use. Package mesh documents the methods.
type Membership interface {
	ID() peer.ID
	Boot() uint64
	Key() crypto.PrivKey
	Host() host.Host
	Ready() <-chan struct{}

	Alive() []peer.ID
	Members() []view.Member
	Away() []view.Member
	Roll() (ids []peer.ID, known bool)
	Marks() *mark.Set
	People() *people.Directory
	LegacyMembers() map[peer.ID]time.Time
	Changed() <-chan struct{}
	Connected(peer.ID) bool
	Link(peer.ID) api.Link
	RoundTrip(peer.ID) time.Duration
	While(context.Context, peer.ID) (context.Context, context.CancelFunc)
	Expect(peer.ID)
	Gone(peer.ID) bool
	Exited(peer.ID) bool

	Announce(load.Load)
	Draining(peer.ID) bool
	SetDraining(on bool) (broadcast func())

	Roles(peer.ID) []string
	SignedRoles(peer.ID) []string
	PastRoles(peer.ID) []string
	Revoked(peer.ID) (removed, compromised bool)
	Removals() int
	FetchChains(ctx context.Context, by peer.ID, ids []peer.ID) error

	Region() string
	RegionOf(peer.ID) string
	Regions() []region.Info
	WatchRegion(region string) (members []view.Member, known bool)
	FetchRegion(ctx context.Context, region string) ([]view.Member, error)
	RegionContacts() map[string][]peer.ID
}

// Config holds the dependencies of a Cluster. Every field is required.
type Config struct {
	Membership Membership
	Wire       *rpc.Wire
	Clock      *Clock
	Refused    *rpc.Tally // counts rejected input from peers, by cause
	Group      *lifetime.Group
	Logger     *slog.Logger
	// Rate returns the measured bytes per second of transfers with a member, or 0.
	Rate func(peer.ID) float64

	Name         string         // of this node
	Capabilities protocol.Needs // what this node offers to tasks
	Disk         uint64         // see protocol.StoreSpace; may be 0
	Majority     bool           // see node.Config
	// Funcs maps the names of this program's functions to their IDs; see FuncID.
	Funcs map[string]string
}

// Cluster is a node's view of the mesh.
type Cluster struct {
	Membership
	Wire  *rpc.Wire
	Clock *Clock
	// Seen signs and opens the manifests and records of jobs, so that this node verifies each signature once.
	Seen protocol.Seen

	cfg            Config
	capabilities   sync.Map // peer.ID -> capabilities
	probing        sync.Map // peer.ID -> true while a probe is in flight
	usage          sync.Map // peer.ID -> usage
	spaces         sync.Map // peer.ID -> space
	known          known
	ranking        atomic.Pointer[cachedRanking]
	warnedSkipped  atomic.Int64 // the Unix time of the last WarnSkipped that was logged
	onCapabilities func(context.Context)
}

// New returns a Cluster. It starts nothing.
func New(cfg Config) *Cluster {
	return &Cluster{Membership: cfg.Membership, Wire: cfg.Wire, Clock: cfg.Clock, cfg: cfg, onCapabilities: func(context.Context) {}}
}

// Name returns the name of this node.
func (c *Cluster) Name() string { return c.cfg.Name }

// Leaving reports whether this node is draining, and so accepts no new work and no new copies.
func (c *Cluster) Leaving() bool { return c.Draining(c.ID()) }

// ActsFor reports whether a node's requests count as those of a job's submitter.
func (c *Cluster) ActsFor(actor, submitter peer.ID) bool { return c.People().ActsFor(actor, submitter) }

// HasRole reports whether a member currently has a role.
func (c *Cluster) HasRole(id peer.ID, role string) bool { return slices.Contains(c.Roles(id), role) }

// Others returns ids without this node.
func (c *Cluster) Others(ids []peer.ID) []peer.ID {
	var out []peer.ID
	for _, id := range ids {
		if id != c.ID() {
			out = append(out, id)
		}
	}
	return out
}

// Storing returns the live members of this region that store data and are not draining.
func (c *Cluster) Storing() []peer.ID {
	var out []peer.ID
	for _, id := range c.Alive() {
		if !c.Draining(id) && c.HasRole(id, protocol.RoleStore) {
			out = append(out, id)
		}
	}
	return out
}

// Sources returns the nodes to read from: the live ones among preferred, then all other members of
// this region. Each group is shuffled to spread the load.
func (c *Cluster) Sources(preferred []peer.ID) []peer.ID {
	var first, rest []peer.ID
	for _, id := range c.Others(c.Alive()) {
		if slices.Contains(preferred, id) {
			first = append(first, id)
		} else {
			rest = append(rest, id)
		}
	}
	for _, id := range preferred {
		if c.IsRemote(id) {
			first = append(first, id)
		}
	}
	for _, ids := range [][]peer.ID{first, rest} {
		rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	}
	return append(first, rest...)
}

// Neighbors returns the members of this region that have a connection to this node, shuffled.
func (c *Cluster) Neighbors() []peer.ID {
	return slices.DeleteFunc(c.Sources(nil), func(id peer.ID) bool { return !c.Connected(id) })
}

// Offline returns the members of this region that are dead, have left or are away.
func (c *Cluster) Offline() []view.Member {
	return slices.DeleteFunc(slices.Concat(c.Members(), c.Away()), func(m view.Member) bool {
		return m.State != view.StateDead && m.State != view.StateLeft && m.State != view.StateAway
	})
}

// NotAlive returns the members of this region that are offline, or are suspected to be.
func (c *Cluster) NotAlive() []view.Member {
	alive := c.Alive()
	return slices.DeleteFunc(slices.Concat(c.Members(), c.Away()), func(m view.Member) bool { return slices.Contains(alive, m.ID) })
}

// Refuse counts rejected input from a peer.
func (c *Cluster) Refuse(cause api.Refusal) { c.cfg.Refused.Refuse(cause) }

// RefuseErr counts rejected input under the cause that rpc.WithCause attached to err.
func (c *Cluster) RefuseErr(err error) { c.cfg.Refused.Refuse(rpc.CauseOf(err)) }

// MaySubmit fails if a member lacks the role to submit jobs.
func (c *Cluster) MaySubmit(id peer.ID) error {
	if !slices.Contains(c.SignedRoles(id), protocol.RoleSubmit) {
		return rpc.WithCause(api.RefusedSubmitter, fmt.Errorf("node %s may not submit jobs: its membership lacks the role submit", id))
	}
	return nil
}
