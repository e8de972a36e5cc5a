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
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// An exception usually ends a program and its pool at once, so the last maxFailedPools pools with failed calls stay
	// listed for failedPoolListed.
	maxFailedPools   = 8
	failedPoolListed = 10 * time.Minute
)

// poolList holds the sessions of a node that are pools.
type poolList struct {
	mu     sync.Mutex
	open   map[*calls.Session]api.Pool
	failed []api.Pool // those that have ended with failed calls, oldest first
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
		progress := s.Progress()
		l.mu.Lock()
		defer l.mu.Unlock()
		if pool, open := l.open[s]; open && progress.Failed > 0 {
			pool.Ended = time.Now()
			l.failed = append(l.failed, withProgress(pool, progress))
			l.failed = slices.Delete(l.failed, 0, max(0, len(l.failed)-maxFailedPools))
		}
		delete(l.open, s)
	}
}

func withProgress(pool api.Pool, p calls.Progress) api.Pool {
	pool.Done, pool.Total = p.Done, p.Total
	pool.Failed, pool.Error = p.Failed, p.Error
	if pool.Ended.IsZero() {
		pool.Workers, pool.Pending = p.Workers, p.Pending
	}
	return pool
}

// Pools returns the pools that programs have open on this node, newest first.
func (h *Host) Pools() []api.Pool {
	h.pools.mu.Lock()
	open := maps.Clone(h.pools.open)
	h.pools.mu.Unlock()
	var out []api.Pool
	for s, pool := range open {
		out = append(out, withProgress(pool, s.Progress()))
	}
	slices.SortFunc(out, func(a, b api.Pool) int { return b.Started.Compare(a.Started) })
	return out
}

// FailedPools returns the pools of this node that have just ended with failed calls.
func (h *Host) FailedPools() []api.Pool {
	h.pools.mu.Lock()
	defer h.pools.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(h.pools.failed), func(p api.Pool) bool { return time.Since(p.Ended) > failedPoolListed })
}
