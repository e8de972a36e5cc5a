package catalog

import (
	"crypto/sha256"
	"crypto/subtle"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// safeCopies is the number of holders with which a job survives the loss of any one node.
const safeCopies = 2

// Members are the nodes that may hold the jobs of a region. The lists are sorted.
type Members struct {
	Self peer.ID
	Live []peer.ID
	// Absent are the nodes that have only just disappeared. They keep their places, because a machine that restarts
	// still has its jobs.
	Absent    []peer.ID
	Portables scheduler.Portables
}

// Holders returns the live nodes that should hold a job. They are its coordinators, as far as those are not absent.
// The next live node joins them if a single one would be left.
func (m *Members) Holders(r *Row) []peer.ID {
	if r.IsRemote {
		return nil
	}
	if len(m.Live)+len(m.Absent) <= r.Copies {
		return m.Live
	}

	var holders []peer.ID
	for rank, id := range m.Portables.Last(scheduler.Rank(string(r.Job), slices.Concat(m.Live, m.Absent))) {
		if rank >= r.Copies && len(holders) >= min(safeCopies, r.Copies) {
			break
		}
		if !slices.Contains(m.Absent, id) {
			holders = append(holders, id)
		}
	}
	return holders
}

func (m *Members) equal(other *Members) bool {
	sameNodes := slices.Equal(m.Live, other.Live) && slices.Equal(m.Absent, other.Absent)
	return sameNodes && m.Self == other.Self && maps.Equal(m.Portables, other.Portables)
}

// Sums summarize a bucket.
type Sums struct {
	Rows   int
	Alone  int // the jobs of this region that no other node should hold
	ByPeer map[peer.ID]PeerSums
	// Short counts, by their number of holders, the self-contained results that have too few and whose first holder is
	// this node.
	Short [protocol.MaxCopies]int32
}

// PeerSums are the digests of the jobs in a bucket that a peer should hold.
type PeerSums struct {
	Shared protocol.JobSum // this node should hold them too
	Extra  protocol.JobSum // it need not, but may be alone in knowing of their success or removal
}

// count adds a row, or with n = -1 takes it out.
func (s *Sums) count(m *Members, r *Row, n int) {
	s.Rows += n
	holders := m.Holders(r)
	isHolder := slices.Contains(holders, m.Self)
	if !r.IsRemote && !slices.ContainsFunc(holders, func(id peer.ID) bool { return id != m.Self }) {
		s.Alone += n
	}

	described := append([]byte(r.Job), r.Version[:]...)
	if r.LacksResult {
		described = append(described, flagLacksResult)
	}
	hash := sha256.Sum256(described)
	for _, id := range holders {
		if id == m.Self {
			continue
		}
		sums := s.ByPeer[id]
		sum := &sums.Extra
		if isHolder {
			sum = &sums.Shared
		}
		subtle.XORBytes(sum[:], sum[:], hash[:len(sum)])
		s.ByPeer[id] = sums
	}

	hasResult := r.IsSelfContained && r.Phase == protocol.PhaseSucceeded && !r.Removed
	isShort := hasResult && len(holders) < r.Copies
	if isShort && isHolder && m.Portables.Stewards(r.Job, 1, holders)[0] == m.Self {
		s.Short[len(holders)] += int32(n)
	}
}

// SetMembers sets the nodes for which sums are computed, and reports whether they have changed. The catalog keeps the
// argument's slices.
func (c *Catalog) SetMembers(m Members) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.members.equal(&m) {
		return false
	}

	c.members = m
	c.changes++
	for _, b := range c.buckets {
		b.sums = nil
	}
	return true
}

// Sums returns the sums of a bucket. It reads the bucket only the first time after a change of the members.
func (c *Catalog) Sums(id protocol.JobBucket) (Sums, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.buckets[id]
	if b == nil {
		return Sums{}, nil
	}

	if b.sums == nil {
		sums := &Sums{ByPeer: map[peer.ID]PeerSums{}}
		if err := c.EachIn(id, func(r *Row) error { sums.count(&c.members, r, 1); return nil }); err != nil {
			return Sums{}, err
		}
		b.sums = sums
	}
	sums := *b.sums
	sums.ByPeer = maps.Clone(sums.ByPeer)
	return sums, nil
}
