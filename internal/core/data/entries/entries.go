package entries

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// SmallRegion is the number of live storing nodes up to which each holds the whole namespace.
	SmallRegion = 16
	// entryCopies is the number of replicas of a bucket.
	entryCopies = protocol.DefaultCopies
	// entryPage bounds the bytes of entries in one message.
	entryPage = protocol.MaxMessage / 2
)

// Mesh is the membership that entries depend on. Package mesh implements it.
type Mesh interface {
	Key() crypto.PrivKey
	Roles(p peer.ID) []string
	RolesAt(p peer.ID, at time.Time) []string
	// FetchChains asks a peer for the certificates of other members.
	FetchChains(ctx context.Context, by peer.ID, ids []peer.ID) error
	Changed() <-chan struct{}
}

// Region describes the nodes that share the entries. Package mesh implements it.
type Region interface {
	MeshID() string
	Region() string
	// Storing returns every storing member that was not removed, online or not. Known is false
	// while the list may be incomplete.
	Storing() (ids []peer.ID, known bool)
	Alive() []peer.ID
	NameOf(p peer.ID) string
}

// Config holds the dependencies of Entries. Every field is required, unless it says otherwise.
type Config struct {
	ID     peer.ID // this node
	Boot   uint64  // identifies this run of the node
	Mesh   Mesh
	Region Region
	Wire   *rpc.Wire
	Store  *storage.Entries
	Logger *slog.Logger
	// Live returns the live storing nodes that are not draining.
	Live func() []peer.ID
	// Fixed, if set, replaces Live for the keys of jobs, as it does on the members of release 0.6.0 that have
	// Config.Majority. It has no effect once the keys have moved; see Voted.
	Fixed func() []peer.ID
	// Portables returns the nodes that rank last as holders. Entries then get a copy on a node that does not.
	Portables func() scheduler.Portables
	// Skipped is called with the stationary nodes that a write has skipped because they are full.
	Skipped func([]peer.ID)
	// Clock returns the time that stamps are based on.
	Clock func() time.Time
	// Over fails once the node has stopped.
	Over func() error
	// MayWrite fails if this node lacks the role to write to a space.
	MayWrite func(protocol.Space) error
	// Refused counts a message from a peer that was rejected.
	Refused func(cause api.Refusal)
	// Stored is called after a record has been stored here, with the name's previous value or nil.
	// It must not block.
	Stored func(previous, record *protocol.Entry)
	// HandedOver is called before a live entry is dropped because other nodes keep it now.
	HandedOver func(*protocol.Entry)
	// AwaitNews, if set, precedes each use of the tree; see cluster.News.
	AwaitNews func(context.Context) error
	// Restored means that the store has just come from a backup. WithheldFile must then be set; see withheld.go.
	Restored     bool
	WithheldFile string
}

func (c *Config) stores(id peer.ID) bool {
	return slices.Contains(c.Mesh.Roles(id), protocol.RoleStore)
}

func (c *Config) warn(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		c.Logger.Warn("failed to update the local replica of entries", "error", err)
	}
}

func (c *Config) offline() []peer.ID {
	storing, _ := c.Region.Storing()
	alive := c.Region.Alive()
	return slices.DeleteFunc(storing, func(id peer.ID) bool { return id == c.ID || slices.Contains(alive, id) })
}

// Entries reads and writes the entries of a region, and connects the parts that replicate them.
type Entries struct {
	cfg     *Config
	store   *storage.Entries
	writing lifetime.Locks[protocol.EntryName] // serializes this node's writes to a name, which Access requires
	outbox  outbox

	clocks      *clocks
	verifier    *verifier
	local       *localReplica
	client      *client
	server      *server
	antiEntropy *antiEntropy
}

// New loads the state of the replica. It sends and serves nothing before Handle and Run.
func New(cfg Config) (*Entries, error) {
	e := &Entries{cfg: &cfg, store: cfg.Store, outbox: newOutbox()}
	e.clocks = &clocks{cfg: e.cfg, store: e.store}
	var err error
	if e.local, err = openReplica(e.cfg, e.clocks); err != nil {
		return nil, err
	}
	e.verifier = &verifier{cfg: e.cfg, store: e.store, clocks: e.clocks, verified: newSignatureCache()}
	e.client = &client{cfg: e.cfg, clocks: e.clocks, verifier: e.verifier, batcher: newBatcher()}
	e.server = &server{
		cfg: e.cfg, store: e.store, local: e.local, clocks: e.clocks, verifier: e.verifier,
		watches: semaphore.NewWeighted(maxWatches), flush: e.store.Sync,
	}
	e.antiEntropy = &antiEntropy{
		cfg: e.cfg, store: e.store, local: e.local, clocks: e.clocks, verifier: e.verifier, client: e.client,
		requested: make(chan chan bool), ranking: scheduler.NewKeeping(), mirroring: scheduler.NewKeeping(),
		leaving: map[shard]time.Time{},
	}
	return e, nil
}

// Run replicates entries until ctx is canceled.
func (e *Entries) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { e.runOutbox(ctx) })
	e.antiEntropy.run(ctx)
	wg.Wait()
}

// Count returns the number of names stored here, including tombstones.
func (e *Entries) Count() int { return e.local.count() }

// Offline returns the storing members that are not alive. While there are any, this node's view of
// the region may lack their writes.
func (e *Entries) Offline() []peer.ID { return e.cfg.offline() }
