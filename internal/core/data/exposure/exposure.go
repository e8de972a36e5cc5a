// Package exposure finds what would be unavailable if all portable nodes of a region left now.
//
// Each portable node compares what it keeps with the stationary nodes, and the node that asks adds up their
// answers. That reads a node's whole inventory, so it reuses an answer for a multiple of the time that it
// took, while neither its contents nor the members change. All methods are safe for concurrent use.
package exposure

import (
	"context"
	"hash/fnv"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// askWait bounds the wait for the portable nodes. One that needs longer has its answer ready next time.
	askWait = 1500 * time.Millisecond
	// maxListed bounds the files, the keys and the jobs in one answer.
	maxListed = 1 << 14
	// minRoom is the free space below which a stationary node counts as full: one chunk of a file.
	minRoom = 1 << 20
)

// call asks a portable node what it keeps that no live stationary node has.
var call = protocol.Call[request, answer]{Number: 72, Name: "exposure"}

type request struct{}

// Bounded implements protocol.Question.
func (request) Bounded() bool { return true }

// answer lists hashes, so that what several nodes hold is counted once.
type answer struct {
	protocol.Answerer
	Files []uint64 `cbor:"2,keyasint,omitempty"`
	Keys  []uint64 `cbor:"4,keyasint,omitempty"`
	Jobs  []uint64 `cbor:"5,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (a answer) Bounded() bool { return a.longest() <= maxListed }

func (a answer) longest() int { return max(len(a.Files), len(a.Keys), len(a.Jobs)) }

// Config holds the dependencies of a Service. Every field is required.
type Config struct {
	Cluster *cluster.Cluster
	Group   *lifetime.Group
	NameOf  func(peer.ID) string
	// Content and Names return what this node keeps that none of some nodes has.
	Content func(context.Context, []peer.ID) (files, jobs []protocol.CID, err error)
	Names   func(context.Context, []peer.ID) ([]protocol.EntryName, error)
	// Version must be cheap.
	Version func() Version
}

// Service counts what only portable nodes hold.
type Service struct {
	cfg Config
}

// New returns a Service and registers its RPC handler. It starts nothing.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	local := &counter{group: cfg.Group, version: cfg.Version, changed: cfg.Cluster.Changed, compare: s.compare}
	rpc.Handle(cfg.Cluster.Wire, call, func(ctx context.Context, _ peer.ID, _ *request) (*answer, error) {
		return local.serve(ctx)
	})
	return s
}

func (s *Service) compare(ctx context.Context) (answer, error) {
	stationary := slices.DeleteFunc(s.cfg.Cluster.Storing(), s.cfg.Cluster.Portable)
	files, jobs, err := s.cfg.Content(ctx, stationary)
	if err != nil {
		return answer{}, err
	}
	names, err := s.cfg.Names(ctx, stationary)
	return answer{Files: hashes(files), Keys: hashes(names), Jobs: hashes(jobs)}, err
}

// hashes returns the distinct hashes of some values, up to maxListed.
func hashes[T any](values []T) []uint64 {
	sums := make([]uint64, len(values))
	for i, v := range values {
		h := fnv.New64a()
		h.Write(protocol.Encode(v))
		sums[i] = h.Sum64()
	}
	sums = distinct(sums)
	return sums[:min(len(sums), maxListed)]
}

func distinct(sums []uint64) []uint64 {
	slices.Sort(sums)
	return slices.Compact(sums)
}

// Survey asks the live portable nodes of this region what only they hold. It returns the zero value, and sends
// nothing, if the region has no portable storing member or no other kind.
func (s *Service) Survey(ctx context.Context) api.Exposure {
	c := s.cfg.Cluster
	if len(c.Marks().Portables()) == 0 {
		return api.Exposure{}
	}
	stores := c.Stores()
	if !stores.HasBothKinds() {
		return api.Exposure{}
	}

	live := c.Storing()
	portable := slices.DeleteFunc(slices.Clone(live), func(id peer.ID) bool { return !c.Portable(id) })
	e := api.Exposure{
		Members: len(stores.Portable), Portable: len(portable), Stationary: len(live) - len(portable),
		Ranked: c.Marks().Of(c.ID()).RanksHolders,
	}
	if e.Stationary == 0 {
		return e
	}

	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "counting what only portable nodes hold"), askWait)
	defer cancel()
	var full []peer.ID
	var wg sync.WaitGroup
	wg.Go(func() { full = s.fullAmong(ctx, slices.DeleteFunc(live, c.Portable)) })
	s.addUp(ctx, portable, &e)
	wg.Wait()
	e.Full = s.names(full)
	return e
}

// addUp sets the counts of e from the answers of some nodes.
func (s *Service) addUp(ctx context.Context, nodes []peer.ID, e *api.Exposure) {
	var mu sync.Mutex
	var all answer
	fanout.Each(len(nodes), nodes, func(_ int, id peer.ID) {
		a, err := rpc.Ask(ctx, s.cfg.Cluster.Wire, id, call, &request{}, askWait)
		mu.Lock()
		defer mu.Unlock()
		if err != nil || a.longest() == maxListed {
			e.Incomplete = true
		}
		if err == nil {
			all.Files = append(all.Files, a.Files...)
			all.Keys = append(all.Keys, a.Keys...)
			all.Jobs = append(all.Jobs, a.Jobs...)
		}
	})
	e.Files, e.Keys, e.Jobs = len(distinct(all.Files)), len(distinct(all.Keys)), len(distinct(all.Jobs))
}

// fullAmong returns those of some nodes that have no room for copies.
func (s *Service) fullAmong(ctx context.Context, nodes []peer.ID) []peer.ID {
	answers := s.cfg.Cluster.Probe(ctx, nodes, askWait)
	maps.DeleteFunc(answers, func(_ peer.ID, a *protocol.HeldAnswer) bool {
		hasRoom := a.Space == nil || a.Space.Free-a.Space.Reserve >= minRoom
		return hasRoom && !a.Full
	})
	return slices.Collect(maps.Keys(answers))
}

func (s *Service) names(ids []peer.ID) (names []string) {
	for _, id := range ids {
		names = append(names, s.cfg.NameOf(id))
	}
	slices.Sort(names)
	return names
}
