package callhost

import (
	"cmp"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/pool/calls"
	"github.com/meshnode/meshnode/protocol"
)

// poolList holds the open sessions of a node that are pools.
type poolList struct {
	mu   sync.Mutex
	open map[*calls.Session]api.Pool
}

// listPool adds a session to the node's pools until remove is called. A process is not a pool,
// unless it asks to be listed.
func (h *Host) listPool(s *calls.Session, spec api.CallSpec) (remove func()) {
	if spec.Process && !spec.Listed {
		return func() {}
	}
	name := strings.ToValidUTF8(cmp.Or(spec.Name, spec.Func, spec.Command), "?")
	l := &h.pools
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		l.open = map[*calls.Session]api.Pool{}
	}
	l.open[s] = api.Pool{ID: rand.Text(), Name: protocol.Cut(name, protocol.MaxName), Node: h.cfg.Cluster.ID(), Started: time.Now()}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.open, s)
	}
}

// Pools returns the pools that programs have opened on this node, newest first.
func (h *Host) Pools() []api.Pool {
	h.pools.mu.Lock()
	open := maps.Clone(h.pools.open)
	h.pools.mu.Unlock()
	var out []api.Pool
	for s, pool := range open {
		p := s.Progress()
		pool.Workers, pool.Done, pool.Pending, pool.Total = p.Workers, p.Done, p.Pending, p.Total
		out = append(out, pool)
	}
	slices.SortFunc(out, func(a, b api.Pool) int { return b.Started.Compare(a.Started) })
	return out
}
