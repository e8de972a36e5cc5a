package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Nodes drop copies on each other's word, so all must rank the holders alike. A region therefore ranks its
// portable nodes last only once every storing member can, and then for good.

const (
	// rollWait is how long a node that has not founded the mesh takes to be sure that it knows all members.
	rollWait = 2 * time.Second
	// A member's release is learned shortly after its arrival, and without notice. It is looked up after
	// firstReleaseCheck, and again with exponential backoff up to knownInterval.
	firstReleaseCheck = 50 * time.Millisecond
)

// HolderRanking returns how this region ranks the holders of data. It ranks all nodes alike until that has
// begun, and while the region has no stationary storing member.
func (c *Cluster) HolderRanking() scheduler.HolderRanking {
	if !c.Marks().Of(c.ID()).RanksHolders {
		return scheduler.HolderRanking{}
	}
	stores := c.Stores()
	if len(stores.Stationary) == 0 || len(stores.Portable) == 0 {
		return scheduler.HolderRanking{}
	}

	ranking := scheduler.HolderRanking{Portables: maps.Clone(c.Marks().Portables())}
	for _, id := range stores.Unaware {
		if ranking.Unaware == nil {
			ranking.Unaware = map[peer.ID]bool{}
		}
		ranking.Unaware[id] = true
		ranking.Portables[id] = true
	}
	return ranking
}

// PortableHolders returns the nodes that rank last as holders in any region. The caller must not change the set.
func (c *Cluster) PortableHolders(region string) scheduler.Portables {
	if c.IsLocal(region) {
		return c.HolderRanking().Portables
	}
	members, _ := c.WatchRegion(region)
	if slices.ContainsFunc(members, func(m view.Member) bool { return c.Marks().Of(m.ID).RanksHolders }) {
		return c.Marks().Portables()
	}
	return nil
}

// Stores sorts the storing members of a region, live or not. Each is in one list.
type Stores struct {
	Stationary, Portable []peer.ID
	// Unaware lists those whose release is not known to rank portable nodes last.
	Unaware []peer.ID
}

// Stores returns the storing members of this region, without those that have drained and left.
func (c *Cluster) Stores() (s Stores) {
	ids, _ := c.Roll()
	alive := c.Alive()
	for _, id := range ids {
		hasLeft := c.Marks().Of(id).Drained && !slices.Contains(alive, id)
		switch aware, _ := c.readsMarks(id); {
		case hasLeft || !c.HasRole(id, protocol.RoleStore):
		case !aware:
			s.Unaware = append(s.Unaware, id)
		case c.Portable(id):
			s.Portable = append(s.Portable, id)
		default:
			s.Stationary = append(s.Stationary, id)
		}
	}
	return s
}

// BeginRanking waits until the region has both portable and stationary storing members, and none that is
// unaware. It then records that portable nodes rank last as holders. It also returns once another member has
// recorded that, or ctx is done.
func (c *Cluster) BeginRanking(ctx context.Context) {
	if _, founder := c.Roll(); !founder && !(lifetime.Await(ctx, c.Ready()) && lifetime.Sleep(ctx, rollWait)) {
		return
	}
	for delay := firstReleaseCheck; ctx.Err() == nil; delay = min(2*delay, knownInterval) {
		changed := c.Changed()
		if c.Marks().Of(c.ID()).RanksHolders {
			return
		}
		if len(c.Marks().Portables()) == 0 {
			lifetime.Await(ctx, changed)
		} else if s := c.Stores(); len(s.Stationary) > 0 && len(s.Portable) > 0 && len(s.Unaware) == 0 {
			c.cfg.Logger.Info("portable nodes rank last as holders of data from now on")
			c.Marks().RankHolders()
		} else {
			lifetime.Rest(ctx, delay, changed)
		}
		if lifetime.IsClosed(changed) {
			delay = firstReleaseCheck / 2
		}
	}
}

// WarnSkipped logs that data went only to portable nodes, because some stationary ones are full. It does so at
// most once a minute.
func (c *Cluster) WarnSkipped(full []peer.ID) {
	if len(full) == 0 {
		return
	}
	now, last := time.Now().Unix(), c.warnedSkipped.Load()
	if now-last >= int64(time.Minute/time.Second) && c.warnedSkipped.CompareAndSwap(last, now) {
		c.cfg.Logger.Warn("stationary nodes are full, so new data is only on portable ones; free some space there", "nodes", full)
	}
}
