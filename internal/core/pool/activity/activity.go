// Package activity reports the pools and open ports of a region, the measured load of its machines, and what a job
// has used of them.
//
// These change constantly and matter only while someone watches, so members are asked on demand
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
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	jobusage "github.com/meshnode/meshnode/internal/core/task/usage"
	"github.com/meshnode/meshnode/protocol"
)

// maxPools bounds the pools that one member lists.
const maxPools = 64

var activityCall = protocol.Call[request, response]{Number: 48, Name: "activity"}

type request struct {
	Job protocol.CID `cbor:"1,keyasint,omitzero"` // if it is set, the response has only History
}

// Bounded implements protocol.Question.
func (request) Bounded() bool { return true }

type response struct {
	protocol.Answerer
	Pools []pool `cbor:"2,keyasint,omitempty"`
	Usage *usage `cbor:"4,keyasint,omitempty"` // nil if the system does not tell

	FailedPools []pool   `cbor:"5,keyasint,omitempty"`
	Ports       []port   `cbor:"6,keyasint,omitempty"`
	History     *history `cbor:"7,keyasint,omitempty"` // nil if the member has not run the job
	BusySlots   int      `cbor:"8,keyasint,omitempty"`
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
	Failed  int64         `cbor:"8,keyasint,omitempty"`
	Error   string        `cbor:"9,keyasint,omitempty"`
	Took    time.Duration `cbor:"10,keyasint,omitempty"` // if it has ended
}

func (p pool) invalid() bool {
	tooLong := max(len(p.ID), len(p.Name), len(p.Error)) > protocol.MaxName
	return tooLong || min(int64(p.Age), int64(p.Took), int64(p.Workers), p.Done, p.Pending, p.Total, p.Failed) < 0
}

// encodePools describes pools to a member. Only a pool's own node gets its error, which may quote credentials or
// private data of the program.
func encodePools(pools []api.Pool, member peer.ID) (out []pool) {
	for _, p := range pools[:min(len(pools), maxPools)] {
		encoded := pool{p.ID, p.Name, time.Since(p.Started), p.Workers, p.Done, p.Pending, p.Total, p.Failed, "", 0}
		if member == p.Node {
			encoded.Error = p.Error
		}
		if !p.Ended.IsZero() {
			encoded.Took = p.Ended.Sub(p.Started)
		}
		out = append(out, encoded)
	}
	return out
}

func (p pool) decode(node peer.ID) api.Pool {
	return api.Pool{
		ID: p.ID, Name: p.Name, Node: node, Started: time.Now().Add(-p.Age), Workers: p.Workers,
		Done: p.Done, Pending: p.Pending, Total: p.Total, Failed: p.Failed, Error: p.Error,
	}
}

// Bounded implements protocol.Answer.
func (r response) Bounded() bool {
	switch {
	case r.BusySlots < 0:
	case r.Usage != nil && !r.Usage.valid():
	case r.History != nil && !r.History.valid():
	case len(r.Pools) > maxPools || slices.ContainsFunc(r.Pools, pool.invalid):
	case len(r.FailedPools) > maxPools || slices.ContainsFunc(r.FailedPools, pool.invalid):
	case len(r.Ports) > maxPorts || slices.ContainsFunc(r.Ports, port.invalid):
	default:
		return true
	}
	return false
}

// Config names the sources of what this node reports.
type Config struct {
	Cluster            *cluster.Cluster
	Pools, FailedPools func() []api.Pool // if there are too many, the first ones are reported
	BusySlots          func(ctx context.Context) int
	Recorder           *jobusage.Recorder // may be nil
}

// Service answers other members, and asks them.
type Service struct {
	// Ports lists the ports of the running scripts that a member may know of. A feature may set it before the node starts.
	Ports func(ctx context.Context, member peer.ID) []api.Port

	cfg   Config
	meter meter
}

// New returns a Service and registers its handler.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, Ports: func(context.Context, peer.ID) []api.Port { return nil }}
	rpc.Handle(cfg.Cluster.Wire, activityCall, s.serve)
	return s
}

func (s *Service) serve(ctx context.Context, from peer.ID, q *request) (*response, error) {
	if q.Job.Defined() {
		return s.serveHistory(q.Job), nil
	}
	return &response{
		Usage: s.meter.measure(ctx), Ports: encodePorts(s.Ports(ctx, from)), BusySlots: s.cfg.BusySlots(ctx),
		Pools: encodePools(s.cfg.Pools(), from), FailedPools: encodePools(s.cfg.FailedPools(), from),
	}, nil
}

// askAll asks all live members of the region, and calls each with one response at a time.
func (s *Service) askAll(ctx context.Context, q *request, each func(from peer.ID, r *response)) {
	var mu sync.Mutex
	alive := s.cfg.Cluster.Alive()
	fanout.Each(len(alive), alive, func(_ int, id peer.ID) {
		r, err := rpc.Ask(ctx, s.cfg.Cluster.Wire, id, activityCall, q, cluster.BroadcastWait)
		if err != nil {
			return // it is slow, or runs an earlier release
		}
		mu.Lock()
		defer mu.Unlock()
		each(id, r)
	})
}

// Collect asks all live members of the region.
func (s *Service) Collect(ctx context.Context) api.Activity {
	all := api.Activity{Pools: []api.Pool{}, Usage: []api.Usage{}}
	s.askAll(ctx, &request{}, func(from peer.ID, r *response) { r.addTo(&all, from) })
	newestFirst := func(a, b api.Pool) int { return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.ID, b.ID)) }
	slices.SortFunc(all.Pools, newestFirst)
	slices.SortFunc(all.FailedPools, newestFirst)
	slices.SortFunc(all.Usage, func(a, b api.Usage) int { return cmp.Compare(a.Node, b.Node) })
	slices.SortFunc(all.Ports, comparePorts)
	return all
}

func (r *response) addTo(all *api.Activity, from peer.ID) {
	for _, p := range r.Pools {
		all.Pools = append(all.Pools, p.decode(from))
	}
	for _, p := range r.FailedPools {
		ended := p.decode(from)
		ended.Ended = ended.Started.Add(p.Took)
		all.FailedPools = append(all.FailedPools, ended)
	}
	for _, p := range r.Ports {
		all.Ports = append(all.Ports, p.decode(from))
	}
	if u := r.Usage; u != nil {
		all.Usage = append(all.Usage, api.Usage{
			Node: from, CPUs: u.CPUs, CPU: float64(u.Permille) / 1000, Memory: u.Memory, MemoryUsed: u.MemoryUsed,
			BusySlots: r.BusySlots,
		})
	}
}
