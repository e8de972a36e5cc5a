package auth

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

// MaxRoster bounds the certificate chains in the roster. Each is under 2 KiB.
const MaxRoster = 4096

// ErrSpent is returned to a node whose token has been used up by others.
var ErrSpent = errors.New("the token was already used by its maximum number of nodes; ask for a new one (meshnode invite)")

// ErrFull is returned to a node when the mesh or its region has no room.
var ErrFull = errors.New("no room")

// Roster is the grow-only set of verified certificate chains that this node has seen. A chain names
// the keys of its invitations, so the roster also shows which tokens are spent: the first members
// seen with a key keep it. Removed members stay in the roster, marked, so that their earlier
// signatures can be checked. It is safe for concurrent use.
type Roster struct {
	mesh peer.ID
	seen *protocol.Seen
	// Clock supplies the time for checking certificates.
	Clock func() time.Time

	mu      sync.RWMutex
	members map[peer.ID]*entry
	former  map[peer.ID]*entry    // see former.go
	spent   map[peer.ID][]peer.ID // key of an invitation -> the members that used it
	removed removals
	dirty   bool
}

type entry struct {
	chain []byte // encoded
	roles []string
	until time.Time
	out   *revocation // nil unless the member is revoked
	self  bool
}

func (e *entry) validAt(at time.Time) bool { return e.self || at.Before(e.until) }

// NewRoster returns an empty roster. The rosters of one process may share seen.
func NewRoster(mesh peer.ID, seen *protocol.Seen) *Roster {
	return &Roster{
		mesh: mesh, seen: seen, Clock: time.Now,
		members: map[peer.ID]*entry{}, former: map[peer.ID]*entry{}, spent: map[peer.ID][]peer.ID{},
	}
}

// Admit verifies and stores the chain of p, and reports whether it is new. It returns a
// *RemovedError if p is revoked.
func (r *Roster) Admit(p peer.ID, encoded []byte, now time.Time) (added bool, err error) {
	if known, err := r.knows(p, encoded, now); known {
		return false, err
	}
	chain, err := protocol.DecodeChain(encoded)
	if err != nil {
		return false, err
	}
	roles, err := chain.VerifySeen(r.seen, r.mesh, p, now)
	if err != nil {
		return false, err
	}
	grants := chain.Grants()
	r.mu.Lock()
	defer r.mu.Unlock()
	out := r.removed.revocationOf(p, grants)
	if out != nil && r.removed.out[p] == nil {
		return false, out.error(p, grants) // the inviter may have made it up; see former.go
	}
	for _, g := range grants {
		if users := r.spent[g.Key]; g.Key != "" && len(users) >= g.Nodes && !slices.Contains(users, g.To) {
			return false, ErrSpent
		}
	}
	if _, ok := r.members[p]; !ok && len(r.members) >= MaxRoster {
		return false, fmt.Errorf("%w: the mesh remembers %d members", ErrFull, MaxRoster)
	}
	for _, g := range grants {
		if g.Key != "" && !slices.Contains(r.spent[g.Key], g.To) {
			r.spent[g.Key] = append(r.spent[g.Key], g.To)
		}
	}
	if old := r.members[p]; old != nil && old.out != nil && !slices.Equal(old.chain, encoded) { // it has joined again
		r.keepFormer(p, old)
	}
	r.members[p] = &entry{chain: encoded, roles: roles, until: chain.Until(), out: out}
	r.dirty = true
	if out != nil {
		return false, out.error(p, grants)
	}
	return true, nil
}

// AdmitSelf stores this node's own chain. Its roles do not expire here; see lastValid.
func (r *Roster) AdmitSelf(id *Identity, now time.Time) error {
	if _, err := r.Admit(id.ID, id.Chain.Encode(), lastValid(id.Chain, now)); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members[id.ID].self = true
	return nil
}

// knows reports whether exactly this chain has been verified and is still valid. The error is
// non-nil if p is nevertheless revoked.
func (r *Roster) knows(p peer.ID, encoded []byte, now time.Time) (bool, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	e := r.members[p]
	if e == nil || !e.validAt(now) || !slices.Equal(e.chain, encoded) {
		return false, nil
	}
	if e.out != nil {
		return true, e.out.error(p, grantsOf(e.chain))
	}
	return true, nil
}

// IsMember reports whether p has a valid certificate and is not revoked.
func (r *Roster) IsMember(p peer.ID) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	e := r.members[p]
	return e != nil && e.out == nil && e.validAt(r.Clock())
}

// Roles returns the roles of p, or nil if it is not a member.
func (r *Roster) Roles(p peer.ID) []string {
	return r.rolesIf(p, func(e *entry) bool { return e.out == nil && e.validAt(r.Clock()) })
}

// SignedRoles returns the roles that apply to undated signatures by p. They survive a removal
// unless the key was compromised.
func (r *Roster) SignedRoles(p peer.ID) []string {
	return r.rolesIf(p, func(e *entry) bool { return (e.out == nil || !e.out.compromised) && e.validAt(r.Clock()) })
}

// RolesAt returns the roles that p is known to have had at the given time.
func (r *Roster) RolesAt(p peer.ID, at time.Time) []string {
	return r.rolesIf(p, func(e *entry) bool { return e.validAt(at) && (e.out == nil || !at.After(e.out.signsUntil())) })
}

func (r *Roster) rolesIf(p peer.ID, valid func(*entry) bool) []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if e := r.members[p]; e != nil && valid(e) {
		return slices.Clone(e.roles)
	}
	return nil
}

// RosterEntry is the wire and disk form of a roster entry.
type RosterEntry struct {
	_     struct{} `cbor:",toarray"`
	Peer  peer.ID
	Chain []byte
}

// Sample returns n random entries, or all entries if there are no more than n.
func (r *Roster) Sample(n int) []RosterEntry {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := make([]RosterEntry, 0, len(r.members))
	for p, e := range r.members {
		out = append(out, RosterEntry{Peer: p, Chain: e.chain})
	}
	if len(out) <= n {
		return out
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out[:n]
}

// Entries returns the entries for those of ids that are known, including their former chains.
func (r *Roster) Entries(ids []peer.ID) []RosterEntry {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []RosterEntry
	for _, p := range ids {
		for _, e := range []*entry{r.former[p], r.members[p]} { // the receiver keeps the last as current
			if e != nil {
				out = append(out, RosterEntry{Peer: p, Chain: e.chain})
			}
		}
	}
	return out
}

// Merge adds encoded entries from another member, and returns the new peers. It skips
// invalid entries and the peers in except.
func (r *Roster) Merge(b []byte, now time.Time, except ...peer.ID) ([]peer.ID, error) {
	entries, err := decodeEntries(b, except)
	var added []peer.ID
	for _, e := range entries {
		if ok, err := r.Admit(e.Peer, e.Chain, now); err == nil && ok {
			added = append(added, e.Peer)
		}
	}
	return added, err
}

// decodeEntries returns the entries in b, without those of the peers in except.
func decodeEntries(b []byte, except []peer.ID) ([]RosterEntry, error) {
	var entries []RosterEntry
	if err := protocol.Decode(b, &entries); err != nil {
		return nil, fmt.Errorf("reading members: %w", err)
	}
	if len(entries) > MaxRoster {
		return nil, fmt.Errorf("reading members: %d are too many", len(entries))
	}
	return slices.DeleteFunc(entries, func(e RosterEntry) bool { return slices.Contains(except, e.Peer) }), nil
}

// Save writes the roster to its file if it has grown.
func (r *Roster) Save(h datadir.Dir, sync bool) error {
	r.mu.Lock()
	dirty := r.dirty
	r.dirty = false
	r.mu.Unlock()
	if !dirty {
		return nil
	}
	entries := r.Sample(MaxRoster)
	entries = append(r.formerEntries(MaxRoster-len(entries)), entries...) // as in Entries
	if err := h.Write(datadir.RosterFile, protocol.Encode(entries), sync); err != nil {
		r.mu.Lock()
		r.dirty = true
		r.mu.Unlock()
		return err
	}
	return nil
}

// Load adds the saved members and revocations to r, skipping the members in except.
func (r *Roster) Load(h datadir.Dir, now time.Time, except ...peer.ID) error {
	if err := r.loadRemovals(h); err != nil {
		return err
	}
	b, err := h.Read(datadir.RosterFile)
	if b == nil || err != nil {
		return err
	}
	entries, err := decodeEntries(b, except)
	if err != nil {
		return h.Damaged(datadir.RosterFile, err, "its %d bytes are not a list of members", len(b))
	}
	for _, e := range entries {
		_ = r.recall(e.Peer, e.Chain, now) // an invalid entry is skipped
	}
	return nil
}

// loadRemovals adds the saved revocations to r. Those of an abandoned mesh fail verification and
// are skipped. Their dates were checked on arrival, and a slow clock must not undo them.
func (r *Roster) loadRemovals(h datadir.Dir) error {
	all, err := datadir.ReadList[protocol.Signed](h, datadir.RemovedFile, "removed members")
	for _, s := range all {
		_, _ = r.Remove(s, protocol.Never())
	}
	return err
}
