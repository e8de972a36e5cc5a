package cluster

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// knownFile holds the last capabilities of the members. It is only a cache.
	knownFile = "capabilities"
	// smallRegion is the size up to which a node asks new members for their capabilities at once.
	// In a larger region it waits for their load reports.
	smallRegion = 8
)

// collectBackoff spaces the collections of capabilities after a change of the members. One collection is
// not enough, because reports arrive later than the member itself.
var collectBackoff = backoff.Policy{First: 500 * time.Millisecond, Max: time.Minute}

// known holds the last capabilities of the region's members, across their absence.
type known struct {
	mu  sync.Mutex
	has map[peer.ID]knownEntry
}

// knownEntry is an element of knownFile.
type knownEntry struct {
	ID  peer.ID        `cbor:"1,keyasint"`
	Has protocol.Needs `cbor:"2,keyasint"`
}

func (k *known) get(id peer.ID) (knownEntry, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e, ok := k.has[id]
	return e, ok
}

// set replaces all entries.
func (k *known) set(entries []knownEntry) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.has = make(map[peer.ID]knownEntry, len(entries))
	for _, e := range entries {
		k.has[e.ID] = e
	}
}

// lastCapabilities returns what a member offers, or what it last offered if it is offline.
func (c *Cluster) lastCapabilities(m view.Member) (protocol.Needs, bool) {
	has, partial := c.capabilitiesOf(m)
	if has.Cores > 0 && !partial {
		return has, true
	}
	if last, ok := c.known.get(m.ID); ok {
		return last.Has, true
	}
	return has, false
}

// Absent returns the members of this region that are not live, with their last capabilities. It
// leaves out those whose capabilities were never known.
func (c *Cluster) Absent() []scheduler.Node {
	alive := c.Alive()
	var out []scheduler.Node
	for _, m := range slices.Concat(c.Members(), c.Away()) {
		if slices.Contains(alive, m.ID) {
			continue
		}
		if n, known := c.offlineNode(m); known {
			out = append(out, n)
		}
	}
	return out
}

// LoadKnown reads the capabilities that RememberKnown stored in dir during an earlier run.
func (c *Cluster) LoadKnown(dir string) {
	var entries []knownEntry
	b, err := datadir.Dir(dir).Read(knownFile)
	if err == nil && len(b) > 0 {
		err = protocol.Decode(b, &entries)
	}
	if err != nil {
		c.cfg.Logger.Warn("ignoring the stored capabilities of other nodes", "error", err)
		return
	}
	c.known.set(slices.DeleteFunc(entries, func(e knownEntry) bool { return !e.Has.Fitted().Bounded() }))
}

// RememberKnown stores the members' capabilities in dir whenever they change, until ctx is done.
func (c *Cluster) RememberKnown(ctx context.Context, dir string) {
	var stored []byte
	save := func() {
		b := protocol.Encode(c.collectKnown())
		if bytes.Equal(b, stored) {
			return
		}
		if err := datadir.Dir(dir).Write(knownFile, b, false); err != nil {
			c.cfg.Logger.Debug("failed to store the capabilities of other nodes", "error", err)
			return
		}
		stored = b
	}
	changed, delay := c.Changed(), collectBackoff.First
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			if stored != nil { // otherwise the node may not have loaded its members yet
				save()
			}
			return
		case <-changed:
			changed, delay = nil, collectBackoff.First // further changes do not postpone the timer
			timer.Reset(delay)
		case <-timer.C:
			changed, delay = c.Changed(), collectBackoff.Next(delay)
			c.Probe(ctx, c.unknownMembers(), DiscoverWait)
			save()
			timer.Reset(delay)
		}
	}
}

// unknownMembers returns the live members that must be asked for their capabilities.
func (c *Cluster) unknownMembers() []peer.ID {
	members := c.Members()
	var ids []peer.ID
	for _, m := range members {
		has, partial := c.capabilitiesOf(m)
		askEarly := has.Cores == 0 && len(members) <= smallRegion
		if m.State == view.StateAlive && (partial || askEarly) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// collectKnown updates and returns the capabilities of all current members, so that the entries of
// removed ones are dropped.
func (c *Cluster) collectKnown() []knownEntry {
	var entries []knownEntry
	for _, m := range slices.Concat(c.Members(), c.Away()) {
		if has, ok := c.lastCapabilities(m); ok && !m.Self {
			entries = append(entries, knownEntry{ID: m.ID, Has: has})
		}
	}
	slices.SortFunc(entries, func(a, b knownEntry) int { return cmp.Compare(a.ID, b.ID) })
	c.known.set(entries)
	return entries
}
