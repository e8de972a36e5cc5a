package entries

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/net/rpc"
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

// Config holds the dependencies of Entries. Every field is required.
type Config struct {
	ID     peer.ID // this node
	Boot   uint64  // identifies this run of the node
	Mesh   Mesh
	Region Region
	Wire   *rpc.Wire
	Store  *storage.Entries
	Logger *slog.Logger
	// Keepers returns the live storing nodes that are not draining.
	Keepers func() []peer.ID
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
}

// Entries is this node's replica, and its client for the replicas of other nodes.
type Entries struct {
	cfg      Config
	store    *storage.Entries
	buckets  [protocol.EntryBuckets]acceptor
	coverage *coverage
	started  time.Time
	writing  lifetime.Locks[protocol.EntryName] // serializes this node's writes to a name, which Access requires
	batcher  batcher
	verified signatureCache
	changes  changeLog
	watches  *semaphore.Weighted
	clocks   clocks
	rounds   rounds
	outbox   outbox
}

// acceptor is this node's Paxos state for a bucket.
type acceptor struct {
	mu               sync.Mutex // orders promises and stores
	promises         *scheduler.Promises
	namespace, other freshness
}

// shard is the unit of anti-entropy: either the namespace entries of a bucket, or its other ones.
type shard struct {
	bucket    int
	namespace bool
}

func shardOf(name protocol.EntryName) shard { return shard{name.Bucket(), name.Space.IsNamespace()} }

// freshness is what this run of the node knows about a shard.
type freshness struct {
	settled atomic.Bool // synchronized with its current and previous holders since this node holds it
	wanted  atomic.Bool // requested while it was unsettled or incomplete
}

func (e *Entries) freshness(s shard) *freshness {
	if s.namespace {
		return &e.buckets[s.bucket].namespace
	}
	return &e.buckets[s.bucket].other
}

// New loads the state of the replica. It sends and serves nothing before Handle and Run.
func New(cfg Config) (*Entries, error) {
	e := &Entries{
		cfg: cfg, store: cfg.Store, started: time.Now(), batcher: newBatcher(), verified: newSignatureCache(),
		watches: semaphore.NewWeighted(maxWatches), rounds: newRounds(), outbox: newOutbox(),
	}
	for i := range e.buckets {
		e.buckets[i].promises = scheduler.NewPromises()
	}
	var err error
	e.coverage, err = openCoverage(cfg, e.Count() > 0)
	return e, err
}

// Run replicates entries until ctx is canceled.
func (e *Entries) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { e.runOutbox(ctx) })
	e.runRounds(ctx)
	wg.Wait()
}

// young reports whether this node may lack recent entries of a shard or may have forgotten its
// promises. A young replica counts toward a quorum only if all replicas respond.
func (e *Entries) young(s shard) bool {
	if !e.freshness(s).settled.Load() {
		e.want(s)
		return true
	}
	return time.Since(e.started) < scheduler.PromiseFor
}

// incomplete reports whether a shard of the namespace may lack entries of any age.
func (e *Entries) incomplete(s shard) bool {
	if !s.namespace || e.coverage.has(s.bucket) {
		return false
	}
	e.want(s)
	return true
}

// want schedules a round that synchronizes s even if it is empty here.
func (e *Entries) want(s shard) {
	if !e.freshness(s).wanted.Swap(true) {
		e.rounds.wake()
	}
}

func (e *Entries) stores(id peer.ID) bool {
	return slices.Contains(e.cfg.Mesh.Roles(id), protocol.RoleStore)
}

// Count returns the number of names stored here, including tombstones.
func (e *Entries) Count() (n int) {
	for bucket := range e.buckets {
		_, in := e.store.Sum(bucket)
		n += in
	}
	return n
}

// Offline returns the storing members that are not alive. While there are any, this node's view of
// the region may lack their writes.
func (e *Entries) Offline() []peer.ID {
	storing, _ := e.cfg.Region.Storing()
	alive := e.cfg.Region.Alive()
	return slices.DeleteFunc(storing, func(id peer.ID) bool { return id == e.cfg.ID || slices.Contains(alive, id) })
}
