// Package replica locates, reads and places content in a region, and serves the same requests from
// other nodes.
//
// It provides mechanism only. Package repair decides when copies are missing, and package content
// decides what users keep. All methods are safe for concurrent use.
package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/exchange"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// MaxRoots is the number of roots that one RPC may name.
const MaxRoots = 256

// failoverWait bounds the fetch of a manifest from several sources. The exchange asks one at a time, and takes up
// to 10 s to give up on one that hangs, so this outlasts two of those.
const failoverWait = 30 * time.Second

// Index is the DHT's record of which nodes hold a root.
type Index interface {
	Provide(roots []protocol.CID) error
	Holders(ctx context.Context, root protocol.CID) []peer.ID
}

// Config holds the dependencies of a Service. Every field is required.
type Config struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Exchange *exchange.Exchange
	Index    Index
	Group    *lifetime.Group
	Logger   *slog.Logger
}

// Service locates, reads and places the content of a region. Its exported fields manage the copies that
// have been placed.
type Service struct {
	JobInputs *JobInputs
	Leases    *Leases
	Reads     Reads
	Segments  *Segments
	Shedder   *Shedder
	Space     *Space
	Writes    *Writes

	cluster  *cluster.Cluster
	store    *storage.Store
	exchange *exchange.Exchange
	index    Index
	group    *lifetime.Group
	log      *slog.Logger
}

// New returns a Service. It starts nothing; see NewServer for the requests of other nodes.
func New(cfg Config) *Service {
	s := &Service{cluster: cfg.Cluster, store: cfg.Store, exchange: cfg.Exchange, index: cfg.Index, group: cfg.Group, log: cfg.Logger}
	s.Segments = &Segments{store: cfg.Store, now: cfg.Cluster.Clock.Now, changed: func(int) {}, dropping: map[string]bool{}}
	s.JobInputs = &JobInputs{service: s, cluster: cfg.Cluster, store: cfg.Store}
	s.Leases = &Leases{cluster: cfg.Cluster, store: cfg.Store, segments: s.Segments}
	s.Shedder = &Shedder{service: s, cluster: cfg.Cluster}
	s.Space = &Space{cluster: cfg.Cluster, store: cfg.Store, log: cfg.Logger, evict: func(context.Context) bool { return false }}
	s.Writes = &Writes{service: s, cluster: cfg.Cluster, segments: s.Segments, group: cfg.Group}
	return s
}

// Getter returns a getter that fetches missing blocks, from the preferred nodes first, and caches
// them on this node if there is room.
func (s *Service) Getter(preferred ...peer.ID) storage.Getter {
	return s.exchange.Getter(func(context.Context, protocol.CID) []peer.ID { return s.cluster.Sources(preferred) })
}

// Streamer is like Getter but stores nothing.
func (s *Service) Streamer(preferred ...peer.ID) storage.Getter {
	return s.exchange.Reader(func(context.Context, protocol.CID) []peer.ID { return s.cluster.Sources(preferred) })
}

// FetchBlocks stores blocks on this node. It tries the preferred nodes first.
func (s *Service) FetchBlocks(ctx context.Context, blocks []protocol.CID, preferred ...peer.ID) error {
	return s.exchange.FetchBlocks(ctx, blocks, s.cluster.Sources(preferred))
}

// FetchDAG stores a whole DAG on this node. It tries the preferred nodes first.
func (s *Service) FetchDAG(ctx context.Context, root protocol.CID, preferred ...peer.ID) error {
	return s.exchange.FetchDAG(ctx, root, s.cluster.Sources(preferred))
}

// FetchRange writes a byte range of a file to w, and verifies it against sum.
func (s *Service) FetchRange(ctx context.Context, file protocol.CID, offset, length int64, sum protocol.Sum, preferred []peer.ID, w io.WriterAt) error {
	return s.exchange.FetchRange(ctx, file, offset, length, sum, s.cluster.Sources(preferred), w)
}

// Manifest returns a job's verified manifest from the local store, or else from one of the given
// nodes.
func (s *Service) Manifest(ctx context.Context, job protocol.CID, from []peer.ID) (*protocol.Manifest, error) {
	doc, err := s.store.Get(ctx, job)
	if err != nil {
		wait := rpc.CallWait
		if len(from) > 1 {
			wait = failoverWait
		}
		fetch, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		if err := s.exchange.FetchBlocks(fetch, []protocol.CID{job}, from); err != nil {
			return nil, fmt.Errorf("fetching the manifest of job %s: %w", job, err)
		}
		if doc, err = s.store.Get(ctx, job); err != nil {
			return nil, err
		}
	}
	return s.cluster.Seen.OpenManifest(doc)
}

// NotFound converts the various errors for a missing block below root to api.ErrNotFound. It returns
// other errors unchanged.
func NotFound(root protocol.CID, err error) error {
	if !errors.Is(err, api.ErrNotFound) && (errors.Is(err, storage.ErrNotFound) || errors.Is(err, exchange.ErrUnavailable)) {
		return fmt.Errorf("%w: %s", api.ErrNotFound, root)
	}
	return err
}

// CheckCID fails with api.ErrInput if c is malformed.
func CheckCID(c protocol.CID) error {
	if err := c.Check(); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return nil
}
