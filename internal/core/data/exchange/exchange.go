package exchange

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Errors that callers can test for with errors.Is.
var (
	// ErrUnavailable means that no source had the content. The error includes each source's
	// response.
	ErrUnavailable = errors.New("no source has it")
	// ErrClosed means that the exchange was closed.
	ErrClosed = errors.New("the exchange is closed")
)

// Limits on serving and waiting.
const (
	// maxServed limits the streams served concurrently, and maxServedPeer those of one peer. Fewer
	// already saturate the disk and the CPU.
	maxServed     = 32
	maxServedPeer = 8
	// maxBackgroundPeer leaves half of a peer's slots to the foreground.
	maxBackgroundPeer = maxServedPeer / 2
	// maxQueued limits the additional streams that wait to be served, and maxQueuedPeer those of
	// one peer.
	maxQueued     = 256
	maxQueuedPeer = 32
	// queueTimeout is how long a stream waits before it is told to retry. It is shorter than the
	// client's timeout.
	queueTimeout = 5 * time.Second
	// idleTimeout closes a stream that makes no progress. The deadline is renewed only after
	// idleBytes, so a peer cannot keep a stream open by trickling bytes.
	idleTimeout = 10 * time.Second
	idleBytes   = 4 << 10
	// maxWanted limits the blocks in one request, and maxRequest its size in bytes.
	maxWanted  = 1024
	maxRequest = 64 << 10
	// maxHeader limits the frame that precedes a block.
	maxHeader = 1 << 10
	// maxPending limits the blocks that are linked but not yet received. It allows a tebibyte of
	// leaves.
	maxPending = 1 << 20
)

// Config configures an exchange.
type Config struct {
	Host   host.Host
	Store  *storage.Store
	Logger *slog.Logger // nil discards the log
	// Allow reports whether a peer may be served. If it is nil, every peer that the host admits is
	// served.
	Allow func(peer.ID) bool
	// While returns a context that is also canceled when the peer is known to be gone, so that a
	// fetch does not wait for a hung source. If it is nil, only the idle timeout applies.
	While func(ctx context.Context, p peer.ID) (context.Context, context.CancelFunc)
}

// Exchange fetches blocks into a store and serves the store's blocks.
type Exchange struct {
	host  host.Host
	store *storage.Store
	log   *slog.Logger
	allow func(peer.ID) bool
	while func(context.Context, peer.ID) (context.Context, context.CancelFunc)
	idle  time.Duration // idleTimeout

	slots    chan struct{} // semaphore with one token per stream being served
	buffers  sync.Pool     // of *[]byte, for incoming blocks
	trees    trees         // of the requests forUse
	chains   trees         // of the others
	uplink   *uplink
	codec    codec
	received atomic.Pointer[time.Time] // see LastReceived
	links    sync.Map                  // by member, its *link
	backlog  backlog
	group    *lifetime.Group // of the handlers and flights

	mu      sync.Mutex
	queued  int // streams, waiting or served
	peers   map[peer.ID]*client
	flights map[string]*flight
	// downloads holds the active downloads, whose blocks others may wait for.
	downloads map[*download]bool
}

// client is the serving state for one peer.
type client struct {
	queued     int           // streams, waiting or served; guarded by Exchange.mu
	slots      chan struct{} // semaphore with one token per stream being served
	background chan struct{} // the same for the background streams among them
}

// New returns an exchange that is not serving yet.
func New(cfg Config) *Exchange {
	x := &Exchange{
		host:      cfg.Host,
		store:     cfg.Store,
		log:       cfg.Logger,
		allow:     cfg.Allow,
		while:     cfg.While,
		idle:      idleTimeout,
		slots:     make(chan struct{}, maxServed),
		peers:     map[peer.ID]*client{},
		flights:   map[string]*flight{},
		downloads: map[*download]bool{},
		trees:     trees{by: map[protocol.CID]*tree{}},
		chains:    trees{by: map[protocol.CID]*tree{}, chain: true},
		uplink:    newUplink(),
		codec:     newCodec(),
		group:     lifetime.NewGroup(),
	}
	x.log = cmp.Or(x.log, slog.New(slog.DiscardHandler))
	if x.allow == nil {
		x.allow = func(peer.ID) bool { return true }
	}
	if x.while == nil {
		x.while = func(ctx context.Context, _ peer.ID) (context.Context, context.CancelFunc) {
			return context.WithCancel(ctx)
		}
	}
	x.buffers.New = func() any { return new([]byte) }
	return x
}

// Start begins serving. Fetching works without it.
func (x *Exchange) Start() {
	if x.group.Err() == nil {
		x.host.SetStreamHandler(protocol.BlockProtocol, func(s network.Stream) { x.handle(x.group.Context(), s) })
	}
}

// LastReceived returns when block data last arrived from any peer.
func (x *Exchange) LastReceived() time.Time {
	if at := x.received.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// Close stops serving, cancels shared fetches and waits for them. It may be called more than once.
// It does not close the store or the host.
func (x *Exchange) Close() {
	x.group.Stop()
	x.host.RemoveStreamHandler(protocol.BlockProtocol)
	x.group.Wait()
}
