package auth

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// A shortened chain names an ancestor; see protocol.Anchor. The roster has every ancestor of every chain that it has
// verified. Ancestors are stored and spread with the removals, and a handshake carries those that a side lacks.

// maxAncestors bounds the ancestors, so that they always leave room for all removals in a set and in its file.
const maxAncestors = 1 << 14

// lineage is what the roster needs of a verified chain and its ancestors. Only a partial one changes.
type lineage struct {
	own   []protocol.Grant // of the chain itself
	above *ancestor        // nil unless the chain is shortened
	until time.Time        // when the first of all the certificates expires
	// isPartial marks this node's own chain while its ancestor is unknown.
	isPartial bool
}

// ancestor is a verified chain that others may name as their anchor.
type ancestor struct {
	lineage
	chain *protocol.Chain
	sum   protocol.ChainSum
	depth int // the number of ancestors above it
}

func newAncestor(chain *protocol.Chain, l lineage) *ancestor {
	a := &ancestor{lineage: l, chain: chain, sum: chain.Sum()}
	if l.above != nil {
		a.depth = l.above.depth + 1
	}
	return a
}

// record returns the ancestor in the form in which it is stored and spread, which is the only one without a signature.
func (a *ancestor) record() protocol.Signed { return protocol.Signed{Body: a.chain.Encode()} }

func isAncestor(s protocol.Signed) bool { return len(s.Sig) == 0 }

// ancestors returns the chain's ancestors, oldest first.
func (l lineage) ancestors() (all []*ancestor) {
	for a := l.above; a != nil; a = a.above {
		all = append(all, a)
	}
	slices.Reverse(all)
	return all
}

// grants returns every step from the founder to the chain's subject.
func (l lineage) grants() iter.Seq[protocol.Grant] {
	return func(yield func(protocol.Grant) bool) {
		for _, a := range append(l.ancestors(), &ancestor{lineage: l}) {
			for _, g := range a.own {
				if !yield(g) {
					return
				}
			}
		}
	}
}

// verify checks that a chain makes p a member. Its ancestor must be offered, which may be nil, or be in the roster.
func (r *Roster) verify(chain *protocol.Chain, p peer.ID, offered *ancestor, now time.Time) ([]string, lineage, error) {
	l := lineage{own: chain.Grants(), until: chain.Until()}
	var above *protocol.Chain
	if anchor, isShortened := chain.Anchor(); isShortened {
		l.above = r.findAncestor(anchor, offered)
	}
	if l.above != nil {
		if len(l.above.chain.Links)+2 <= protocol.MaxChain {
			return nil, lineage{}, fmt.Errorf("%w: its chain was shortened before it was full", protocol.ErrNotMember)
		}
		above = l.above.chain
		l.until = slices.MinFunc([]time.Time{l.until, l.above.until}, time.Time.Compare)
	}

	roles, err := chain.VerifyBelow(r.seen, above, r.mesh, p, now)
	if err != nil {
		return nil, lineage{}, err
	}
	if now.Unix() > l.until.Unix() {
		return nil, lineage{}, fmt.Errorf("%w: an inviter's certificate ended at %s", protocol.ErrExpired, l.until.UTC().Format(time.RFC3339))
	}
	return roles, l, nil
}

// findAncestor returns the chain that an anchor names, or nil. Until one is first used, it is only a member's chain.
func (r *Roster) findAncestor(anchor protocol.Anchor, offered *ancestor) *ancestor {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if known := r.ancestors[anchor.Sum]; known != nil {
		return known
	}
	if offered != nil && offered.sum == anchor.Sum {
		return offered
	}
	for _, e := range []*entry{r.members[anchor.Member], r.former[anchor.Member]} {
		if e == nil || e.isPartial || sha256.Sum256(e.chain) != anchor.Sum {
			continue
		}
		if chain, err := protocol.DecodeChain(e.chain); err == nil {
			return newAncestor(chain, e.lineage)
		}
	}
	return nil
}

// openAncestor verifies an ancestor as of its own beginning, because the chains below it check its expiry.
func (r *Roster) openAncestor(encoded []byte, offered *ancestor) (*ancestor, error) {
	chain, err := protocol.DecodeChain(encoded)
	if err != nil {
		return nil, err
	}
	subject, err := chain.Subject()
	if err != nil {
		return nil, err
	}
	roles, l, err := r.verify(chain, subject, offered, chain.Since())
	if err != nil {
		return nil, err
	}
	if !slices.Contains(roles, protocol.RoleAdmin) || len(chain.Links)+2 <= protocol.MaxChain {
		return nil, fmt.Errorf("%w: an ancestor must be the full chain of an admin", protocol.ErrNotMember)
	}
	return newAncestor(chain, l), nil
}

// keepAncestor stores a, which may be nil, and those above it. It reports whether a is new. The caller holds mu.
func (r *Roster) keepAncestor(a *ancestor) (isNew bool) {
	if !r.hasRoomFor(a) {
		return false
	}
	for ; a != nil && r.ancestors[a.sum] == nil; a = a.above {
		r.ancestors[a.sum] = a
		isNew = true
	}
	if isNew {
		r.hasUnsavedAncestors = true
		r.completeSelf()
	}
	return isNew
}

// hasRoomFor reports whether a, which may be nil, and those above it fit. The caller holds mu.
func (r *Roster) hasRoomFor(a *ancestor) bool {
	n := len(r.ancestors)
	for ; a != nil && r.ancestors[a.sum] == nil; a = a.above {
		n++
	}
	return n <= maxAncestors
}

// completeSelf links this node's own chain to its ancestor, once that is known. The caller holds mu.
func (r *Roster) completeSelf() {
	if r.self == nil || !r.self.isPartial || r.ancestors[r.selfAnchor] == nil {
		return
	}
	r.self.above = r.ancestors[r.selfAnchor]
	r.self.isPartial = false
	r.self.out = r.removed.revocationOf(r.selfID, r.self.lineage, nil)
}

// postpone keeps a member's report of a chain for admitPostponed, if there is room.
func (r *Roster) postpone(p peer.ID, encoded []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.postponed) < MaxSample {
		r.postponed[p] = encoded
	}
}

// admitPostponed tries the chains again that have lacked their ancestors.
func (r *Roster) admitPostponed() {
	r.mu.Lock()
	waiting := r.postponed
	r.postponed = map[peer.ID][]byte{}
	r.mu.Unlock()
	for p, encoded := range waiting {
		_, _ = r.Admit(p, encoded, r.Clock()) // an invalid chain is dropped
	}
}

// ownAncestors returns the ancestors of this node's chain, oldest first. A node that is joining may have none yet.
func (r *Roster) ownAncestors() []*ancestor {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.self == nil {
		return nil
	}
	return r.self.ancestors()
}

// sortedAncestors returns all ancestors, each after those above it. The caller holds mu.
func (r *Roster) sortedAncestors() []*ancestor {
	return slices.SortedFunc(maps.Values(r.ancestors), func(a, b *ancestor) int {
		return cmp.Or(cmp.Compare(a.depth, b.depth), slices.Compare(a.sum[:], b.sum[:]))
	})
}

// NumAncestors returns the number of chains that shortened ones begin with, which only grows.
func (r *Roster) NumAncestors() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.ancestors)
}
