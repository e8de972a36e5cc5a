package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Nodes drop copies on each other's word, so all must rank the holders alike. A region therefore ranks its
// portable nodes last only once every storing member can, and then for good.

const (
	// rollWait is how long a node whose list of members may be incomplete waits for the rest.
	rollWait = 2 * time.Second
	// rankingTTL bounds the reuse of a ranking, because roles and offline members are learned without notice.
	rankingTTL = time.Second
)

// releaseBackoff spaces the lookups of the members' releases. A member's release is learned shortly after
// its arrival, and without notice.
var releaseBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: time.Minute}

// cachedRanking is a result of HolderRanking. It is immutable.
type cachedRanking struct {
	ranking scheduler.HolderRanking
	changed <-chan struct{}
	expires time.Time
}

// HolderRanking returns how this region ranks the holders of data. It ranks all nodes alike until that has
// begun, and while the region has no stationary storing member. The caller must not change the sets.
func (c *Cluster) HolderRanking() scheduler.HolderRanking {
	if !c.Marks().Of(c.ID()).RanksHolders {
		return scheduler.HolderRanking{}
	}
	now := time.Now()
	if last := c.ranking.Load(); last != nil && now.Before(last.expires) && !lifetime.IsClosed(last.changed) {
		return last.ranking
	}

	changed := c.Changed()
	stores := c.Stores()
	ranking := rankingOf(stores, c.Marks().Portables())
	// A member that has just arrived is unaware only until its release is learned.
	if len(stores.Unaware) == 0 {
		c.ranking.Store(&cachedRanking{ranking: ranking, changed: changed, expires: now.Add(rankingTTL)})
	}
	return ranking
}

func rankingOf(stores Stores, portables scheduler.Portables) scheduler.HolderRanking {
	if len(stores.Stationary) == 0 || len(stores.Portable) == 0 {
		return scheduler.HolderRanking{}
	}
	ranking := scheduler.HolderRanking{Portables: scheduler.Portables{}}
	maps.Copy(ranking.Portables, portables)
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

// CutOff reports whether this node is portable, and reaches none of the region's stationary storing members,
// although there are some.
func (c *Cluster) CutOff() bool {
	if !c.Portable(c.ID()) {
		return false
	}
	stores, alive := c.Stores(), c.Alive()
	stationary := slices.DeleteFunc(slices.Concat(stores.Stationary, stores.Unaware), c.Portable)
	isAlive := func(id peer.ID) bool { return slices.Contains(alive, id) }
	return len(stationary) > 0 && !slices.ContainsFunc(stationary, isAlive)
}

// BeginRanking waits until the region has both portable and stationary storing members, and none that is
// unaware. It then records that portable nodes rank last as holders. It also returns once another member has
// recorded that, or ctx is done.
//
// Offline members count too. For example, one that this node has never met is not known to read marks, and so
// holds the ranking back. A member that has drained and left does not count.
func (c *Cluster) BeginRanking(ctx context.Context) {
	if !c.awaitRoll(ctx) {
		return
	}
	for delay := releaseBackoff.First; ctx.Err() == nil; delay = releaseBackoff.Next(delay) {
		changed := c.Changed()
		if c.Marks().Of(c.ID()).RanksHolders {
			return
		}
		if len(c.Marks().Portables()) == 0 {
			lifetime.Await(ctx, changed)
		} else {
			c.rankIfAllAware()
			lifetime.Rest(ctx, delay, changed)
		}
		if lifetime.IsClosed(changed) {
			delay = 0 // start over
		}
	}
}

// awaitRoll waits until this node can be taken to know all members. It returns false if ctx is done first.
func (c *Cluster) awaitRoll(ctx context.Context) bool {
	if _, known := c.Roll(); known {
		return true
	}
	if !lifetime.Await(ctx, c.Ready()) {
		return false
	}
	return lifetime.Sleep(ctx, rollWait)
}

// rankIfAllAware records the start of the ranking if the members allow that. It has no effect while this node
// cannot sign a new mark.
func (c *Cluster) rankIfAllAware() {
	s := c.Stores()
	if len(s.Stationary) == 0 || len(s.Portable) == 0 || len(s.Unaware) > 0 {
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
