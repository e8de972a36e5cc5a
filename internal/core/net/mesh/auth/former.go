package auth

import (
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// A node that was removed together with its inviter has a former chain. It admits no one, and only shows
// which roles the node had when it signed the records that the mesh still holds. A removed inviter can
// make up any number of such chains, so the roster takes them only from its own file, and from storing
// members that it has asked for them.

// maxFormer bounds the former chains in the roster.
const maxFormer = 1024

// Learn stores an entry with which the member from has answered a request for the chains of asked.
func (r *Roster) Learn(from peer.ID, asked []peer.ID, e RosterEntry, now time.Time) error {
	if !slices.Contains(asked, e.Peer) {
		return errors.New("the certificate was not requested")
	}
	if slices.Contains(r.Roles(from), protocol.RoleStore) {
		return r.recall(e.Peer, e.Chain, now)
	}
	_, err := r.Admit(e.Peer, e.Chain, now)
	return err
}

// recall is like Admit, but also keeps a chain whose inviter or token was revoked, as a former one.
func (r *Roster) recall(p peer.ID, encoded []byte, now time.Time) error {
	_, err := r.Admit(p, encoded, now)
	if !errors.As(err, new(*RemovedError)) {
		return err
	}
	former, err := r.open(p, encoded, nil, now)
	if err != nil {
		return err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.members[p]; e == nil || !slices.Equal(e.chain, encoded) {
		former.out = r.removed.revocationOf(p, former.lineage, nil)
		r.keepFormer(p, former)
	}
	return nil
}

// keepFormer stores a node's first former chain. The caller holds mu.
func (r *Roster) keepFormer(p peer.ID, e *entry) {
	if r.former[p] == nil && len(r.former) < maxFormer {
		r.former[p] = e
		r.keepAncestor(e.above)
		r.dirty = true
	}
}

// formerEntries returns up to n of the former chains.
func (r *Roster) formerEntries(n int) []RosterEntry {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []RosterEntry
	for p, e := range r.former {
		out = append(out, RosterEntry{Peer: p, Chain: e.chain})
	}
	return out[:min(n, len(out))]
}

// PastRoles returns every role that p is known to have or to have had, even if it was compromised.
func (r *Roster) PastRoles(p peer.ID) (roles []string) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, e := range []*entry{r.members[p], r.former[p]} {
		if e != nil {
			roles = append(roles, e.roles...)
		}
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

// Revoked reports whether p is known to be removed, by name or with its inviter, and whether its key may
// be stolen.
func (r *Roster) Revoked(p peer.ID) (removed, compromised bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := r.removed.out[p]
	if e := r.members[p]; e != nil {
		out = e.out
	} else if e := r.former[p]; e != nil {
		out = e.out
	}
	return out != nil, out != nil && out.compromised
}

// Removals returns the number of revocation records, which only grows.
func (r *Roster) Removals() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.removed.records)
}
