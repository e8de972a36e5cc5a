package entries

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// formerRanks is how many nodes in a bucket's rank order a new replica asks: the ones after the
// replicas probably held the bucket before.
const formerRanks = 2 * entryCopies

// membership is the view of the region on which a round of anti-entropy is based.
type membership struct {
	self    peer.ID
	live    []peer.ID // storing nodes that are alive and not draining
	storing []peer.ID // all storing members, online or not
	online  []peer.ID // those of storing that are alive
	known   bool      // storing lists every member
	// mirrors holds, for each bucket, the first live stationary nodes in its rank order. They will be its replicas
	// when the portable nodes leave, and they hold the content of its pins. It is empty unless those rank last.
	mirrors *[protocol.EntryBuckets][]peer.ID
}

func (m membership) small() bool { return len(m.live) <= SmallRegion }

// holders returns the nodes that should hold a shard, given the first nodes in its rank order.
func (m membership) holders(s shard, ranked []peer.ID) []peer.ID {
	if !s.namespace || !m.small() {
		return m.replicasAndMirrors(s, ranked)
	}
	return m.live
}

// replicasAndMirrors returns the replicas of a shard, followed by its other mirrors.
func (m membership) replicasAndMirrors(s shard, ranked []peer.ID) []peer.ID {
	nodes := slices.Clone(ranked[:min(entryCopies, len(ranked))])
	for _, id := range m.mirrors[s.bucket] {
		if !slices.Contains(nodes, id) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// isEveryone reports whether this node and peers together are all storing members.
func (m membership) isEveryone(peers []peer.ID) bool {
	return m.known && !slices.ContainsFunc(m.storing, func(id peer.ID) bool { return id != m.self && !slices.Contains(peers, id) })
}

// shardState is what this node knows about its copy of a shard before a round.
type shardState struct {
	empty, complete, settled, wanted bool
	// confirmed lists the peers whose copies are known to be complete.
	confirmed []peer.ID
}

// task is the work of one round on one shard.
type task struct {
	shard
	holder   bool // this node should hold the shard; otherwise it only sends what it has
	retain   bool // this node is not a holder, but must not drop its copy
	complete bool // the local copy was complete when the round began
	idle     bool // the round only spreads the knowledge that an empty shard is complete
	peers    []peer.ID
}

// plan decides which peers to synchronize a shard with. It returns nil if there is nothing to do,
// so a region without entries is silent once every holder's copy is complete.
func (m membership) plan(s shard, ranked []peer.ID, is shardState) *task {
	holders := m.holders(s, ranked)
	t := &task{shard: s, holder: slices.Contains(holders, m.self), complete: is.complete, peers: slices.Clone(holders)}
	if !t.holder {
		t.peers = m.replicasAndMirrors(s, ranked)
		t.retain = s.namespace && m.small() // a draining node may start alone next time
	}
	incomplete := s.namespace && !is.complete
	mayLackEntries := !is.settled || incomplete
	mustCatchUp := t.holder && is.wanted && mayLackEntries
	t.idle = is.empty && !mustCatchUp
	newHolder := t.holder && incomplete
	switch {
	case t.idle && is.complete:
		t.peers = slices.DeleteFunc(t.peers, func(id peer.ID) bool { return id == m.self || slices.Contains(is.confirmed, id) })
		if (t.holder || t.retain) && len(t.peers) == 0 {
			return nil
		}
	case t.idle && !newHolder:
		return nil
	case t.idle && !m.small():
		return nil // in a large region, the complete holders call on the new ones
	case newHolder:
		t.peers = append(t.peers, m.online...)
	case t.holder && !is.settled:
		t.peers = append(t.peers, ranked...)
	}
	slices.Sort(t.peers)
	t.peers = slices.DeleteFunc(slices.Compact(t.peers), func(id peer.ID) bool { return id == m.self })
	return t
}
