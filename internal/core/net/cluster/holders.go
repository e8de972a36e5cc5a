package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Nodes drop copies on each other's word, so all must rank the holders alike. A region therefore records in
// its marks that its portable nodes rank last, and never undoes that.

// rankingTTL bounds the reuse of a ranking, because roles and offline members are learned without notice.
const rankingTTL = time.Second

// rankingBackoff spaces the attempts of BeginRanking, for the same reason.
var rankingBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: time.Minute}

// cachedRanking is a result of HolderRanking. It is immutable.
type cachedRanking struct {
	last    scheduler.Portables
	changed <-chan struct{}
	expires time.Time
}

// HolderRanking returns the nodes that rank last as holders of data in this region. It returns nil until that has
// begun, and while the region has no stationary storing member. The caller must not change the set.
func (c *Cluster) HolderRanking() scheduler.Portables {
	if !c.Marks().Of(c.ID()).RanksHolders {
		return nil
	}
	now := time.Now()
	if cached := c.ranking.Load(); cached != nil && now.Before(cached.expires) && !lifetime.IsClosed(cached.changed) {
		return cached.last
	}

	ranking := &cachedRanking{changed: c.Changed(), expires: now.Add(rankingTTL)}
	if c.Stores().HasBothKinds() {
		ranking.last = c.Marks().Portables()
	}
	c.ranking.Store(ranking)
	return ranking.last
}

// PortableHolders returns the nodes that rank last as holders in any region. The caller must not change the set.
func (c *Cluster) PortableHolders(region string) scheduler.Portables {
	if c.IsLocal(region) {
		return c.HolderRanking()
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
}

// HasBothKinds reports whether some members are stationary and some are portable.
func (s Stores) HasBothKinds() bool { return len(s.Stationary) > 0 && len(s.Portable) > 0 }

// Stores returns the storing members of this region, without those that have drained and left.
func (c *Cluster) Stores() (s Stores) {
	ids, _ := c.Roll()
	alive := c.Alive()
	for _, id := range ids {
		hasLeft := c.Marks().Of(id).Drained && !slices.Contains(alive, id)
		switch {
		case hasLeft || !c.HasRole(id, protocol.RoleStore):
		case c.Portable(id):
			s.Portable = append(s.Portable, id)
		default:
			s.Stationary = append(s.Stationary, id)
		}
	}
	return s
}

// CutOff reports whether this node is portable, and reaches none of the region's stationary storing members,
// although there are some.
func (c *Cluster) CutOff() bool {
	if !c.Portable(c.ID()) {
		return false
	}
	stationary, alive := c.Stores().Stationary, c.Alive()
	isAlive := func(id peer.ID) bool { return slices.Contains(alive, id) }
	return len(stationary) > 0 && !slices.ContainsFunc(stationary, isAlive)
}

// BeginRanking waits until the region has both portable and stationary storing members, online or not. It then
// records that portable nodes rank last as holders. It also returns once another member has recorded that, or ctx
// is done.
func (c *Cluster) BeginRanking(ctx context.Context) {
	for delay := rankingBackoff.First; ctx.Err() == nil; delay = rankingBackoff.Next(delay) {
		changed := c.Changed()
		if c.Marks().Of(c.ID()).RanksHolders {
			return
		}
		if len(c.Marks().Portables()) == 0 {
			lifetime.Await(ctx, changed)
		} else {
			c.rankIfMixed()
			lifetime.Rest(ctx, delay, changed)
		}
		if lifetime.IsClosed(changed) {
			delay = 0 // start over
		}
	}
}

// rankIfMixed records the start of the ranking if the members allow that. It has no effect while this node
// cannot sign a new mark.
func (c *Cluster) rankIfMixed() {
	if !c.Stores().HasBothKinds() {
		return
	}
	c.Marks().RankHolders()
	if c.Marks().Of(c.ID()).RanksHolders {
		c.cfg.Logger.Info("portable nodes rank last as holders of data from now on")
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
