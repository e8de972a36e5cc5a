// Package activity reports the running pools of a region and the measured load of its machines.
//
// Both change constantly and matter only while someone watches, so members are asked on demand
// instead of gossiping them. All methods are safe for concurrent use.
package activity

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/net/cluster"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// maxPools bounds the pools that one member lists.
const maxPools = 64

var activityCall = protocol.Call[request, response]{Number: 48, Name: "activity"}

type request struct{}

// Bounded implements protocol.Question.
func (request) Bounded() bool { return true }

type response struct {
	protocol.Answerer
	Pools []pool `cbor:"2,keyasint,omitempty"`
	Usage *usage `cbor:"4,keyasint,omitempty"` // nil if the system does not tell
}

// pool is an api.Pool on the wire. It has an age instead of a time, because clocks differ.
type pool struct {
	ID      string        `cbor:"1,keyasint"`
	Name    string        `cbor:"2,keyasint"`
	Age     time.Duration `cbor:"3,keyasint"`
	Workers int           `cbor:"4,keyasint"`
	Done    int64         `cbor:"5,keyasint"`
	Pending int64         `cbor:"6,keyasint"`
	Total   int64         `cbor:"7,keyasint"`
}

// Bounded implements protocol.Answer.
func (r response) Bounded() bool {
	invalid := func(p pool) bool {
		return max(len(p.ID), len(p.Name)) > protocol.MaxName || min(int64(p.Age), int64(p.Workers), p.Done, p.Pending, p.Total) < 0
	}
	if r.Usage != nil && !r.Usage.valid() {
		return false
	}
	return len(r.Pools) <= maxPools && !slices.ContainsFunc(r.Pools, invalid)
}

// Service answers other members, and asks them.
type Service struct {
	cluster *cluster.Cluster
	pools   func() []api.Pool
	meter   meter
}

// New returns a Service and registers its handler. The function pools returns this node's pools,
// newest first.
func New(c *cluster.Cluster, pools func() []api.Pool) *Service {
	s := &Service{cluster: c, pools: pools}
	rpc.Handle(c.Wire, activityCall, s.serve)
	return s
}

func (s *Service) serve(ctx context.Context, _ peer.ID, _ *request) (*response, error) {
	r := &response{Usage: s.meter.measure(ctx)}
	pools := s.pools()
	for _, p := range pools[:min(len(pools), maxPools)] {
		r.Pools = append(r.Pools, pool{p.ID, p.Name, time.Since(p.Started), p.Workers, p.Done, p.Pending, p.Total})
	}
	return r, nil
}

// Collect asks all live members of the region.
func (s *Service) Collect(ctx context.Context) api.Activity {
	all := api.Activity{Pools: []api.Pool{}, Usage: []api.Usage{}}
	var mu sync.Mutex
	alive := s.cluster.Alive()
	fanout.Each(len(alive), alive, func(_ int, id peer.ID) {
		r, err := rpc.Ask(ctx, s.cluster.Wire, id, activityCall, &request{}, cluster.BroadcastWait)
		if err != nil {
			return // it is slow, or runs an earlier release
		}
		mu.Lock()
		defer mu.Unlock()
		r.addTo(&all, id)
	})
	slices.SortFunc(all.Pools, func(a, b api.Pool) int { return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.ID, b.ID)) })
	slices.SortFunc(all.Usage, func(a, b api.Usage) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

func (r *response) addTo(all *api.Activity, from peer.ID) {
	now := time.Now()
	for _, p := range r.Pools {
		all.Pools = append(all.Pools, api.Pool{
			ID: p.ID, Name: p.Name, Node: from, Started: now.Add(-p.Age), Workers: p.Workers, Done: p.Done, Pending: p.Pending, Total: p.Total,
		})
	}
	if u := r.Usage; u != nil {
		all.Usage = append(all.Usage, api.Usage{Node: from, CPUs: u.CPUs, CPU: float64(u.Permille) / 1000, Memory: u.Memory, MemoryUsed: u.MemoryUsed})
	}
}
