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

const (
	// MaxRoster bounds the present and former members of a mesh. The chain of each takes up to 4 KiB.
	MaxRoster = 100_000
	// MaxSample bounds the entries in one message.
	MaxSample = 4096
)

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

	saving sync.Mutex // keeps an older list of removals from replacing a newer one

	mu      sync.RWMutex
	members map[peer.ID]*entry
	former  map[peer.ID]*entry    // see former.go
	spent   map[peer.ID][]peer.ID // key of an invitation -> the members that used it
	removed removals
	dirty   bool

	ancestors           map[protocol.ChainSum]*ancestor // see lineage.go
	hasUnsavedAncestors bool
	postponed           map[peer.ID][]byte // unverified chains whose ancestors are unknown
	self                *entry             // nil before AdmitSelf
	selfID              peer.ID
	selfAnchor          protocol.ChainSum // zero unless its chain is shortened
}

type entry struct {
	lineage
	chain []byte // encoded
	roles []string
	out   *revocation // nil unless the member is revoked
	self  bool
	// ephemeralSince is when an ephemeral member has joined. It is zero for all others.
	ephemeralSince time.Time
}

func newEntry(chain *protocol.Chain, encoded []byte, roles []string, l lineage) *entry {
	e := &entry{lineage: l, chain: encoded, roles: roles}
	if len(roles) == 1 && chain.HasTerms(protocol.Terms{Ephemeral: true}) {
		e.ephemeralSince = chain.Since()
	}
	return e
}

// isLasting reports whether the entry is that of a member which is expected to stay.
func (e *entry) isLasting() bool { return e.out == nil && e.ephemeralSince.IsZero() }

func (e *entry) validAt(at time.Time) bool { return e.self || at.Before(e.until) }

// NewRoster returns an empty roster. The rosters of one process may share seen.
func NewRoster(mesh peer.ID, seen *protocol.Seen) *Roster {
	return &Roster{
		mesh: mesh, seen: seen, Clock: time.Now,
		members: map[peer.ID]*entry{}, former: map[peer.ID]*entry{}, spent: map[peer.ID][]peer.ID{},
		ancestors: map[protocol.ChainSum]*ancestor{}, postponed: map[peer.ID][]byte{},
	}
}

// Admit verifies and stores a chain of p that a member has passed on, and reports whether it is new. It returns a
// *RemovedError if p is revoked. A chain whose ancestor is unknown is tried again when ancestors arrive.
func (r *Roster) Admit(p peer.ID, encoded []byte, now time.Time) (added bool, err error) {
	added, err = r.AdmitHello(p, &Hello{Chain: encoded}, true, now)
	if errors.Is(err, protocol.ErrNoAncestor) {
		r.postpone(p, encoded)
	}
	return added, err
}

// AdmitHello is like Admit for the chain of a handshake, which may have brought its ancestors. Unless someone
// has vouched for p, it may also fail with an *UnvouchedError.
func (r *Roster) AdmitHello(p peer.ID, h *Hello, isVouched bool, now time.Time) (added bool, err error) {
	if known, err := r.knows(p, h.Chain, now); known {
		return false, err
	}
	e, err := r.open(p, h.Chain, h.offered, now)
	if err != nil {
		return false, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !isVouched {
		if err := r.checkVouched(p, e.lineage, now); err != nil {
			return false, err
		}
	}
	err = r.add(p, e)
	return err == nil, err
}

// open verifies the chain of p, and returns an entry for it.
func (r *Roster) open(p peer.ID, encoded []byte, offered *ancestor, now time.Time) (*entry, error) {
	chain, err := protocol.DecodeChain(encoded)
	if err != nil {
		return nil, err
	}
	roles, l, err := r.verify(chain, p, offered, now)
	if err != nil {
		return nil, err
	}
	return newEntry(chain, encoded, roles, l), nil
}

// add stores a verified entry. It stores that of a member that was removed by name too, but fails. The caller holds mu.
func (r *Roster) add(p peer.ID, e *entry) error {
	e.out = r.removed.revocationOf(p, e.lineage, nil)
	if e.out != nil && r.removed.out[p] == nil {
		return e.out.error(p, e.lineage) // the inviter may have made it up; see former.go
	}
	old := r.members[p]
	bringsAncestor := e.above != nil && r.ancestors[e.above.sum] == nil
	if e.out != nil && old != nil && bringsAncestor { // a removed member can make any number of chains for itself
		return e.out.error(p, e.lineage)
	}
	var unrecorded []protocol.Grant
	for g := range e.grants() {
		switch users := r.spent[g.Key]; {
		case g.Key == "" || slices.Contains(users, g.To):
		case len(users) >= g.Nodes:
			return ErrSpent
		default:
			unrecorded = append(unrecorded, g)
		}
	}
	if old == nil && len(r.members) >= MaxRoster {
		return fmt.Errorf("%w: the mesh remembers %d members", ErrFull, MaxRoster)
	}
	if !r.hasRoomFor(e.above) {
		return fmt.Errorf("%w: the mesh remembers %d admins with full chains; ask another admin for a token", ErrFull, maxAncestors)
	}

	for _, g := range unrecorded {
		r.spent[g.Key] = append(r.spent[g.Key], g.To)
	}
	if old != nil && old.out != nil && !slices.Equal(old.chain, e.chain) { // it has joined again
		r.keepFormer(p, old)
	}
	r.members[p] = e
	r.dirty = true
	r.keepAncestor(e.above)
	if e.out != nil {
		return e.out.error(p, e.lineage)
	}
	return nil
}

// AdmitSelf stores this node's own chain, before any other. Its roles do not expire here; see lastValid.
func (r *Roster) AdmitSelf(id *Identity, now time.Time) error {
	roles, err := id.Chain.VerifyOwn(r.mesh, id.ID, lastValid(id.Chain, now))
	if err != nil {
		return err
	}
	anchor, isShortened := id.Chain.Anchor()
	own := lineage{own: id.Chain.Grants(), until: id.Chain.Until(), isPartial: isShortened}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.self = newEntry(id.Chain, id.Chain.Encode(), roles, own)
	r.self.self = true
	r.selfID = id.ID
	r.selfAnchor = anchor.Sum
	return r.add(id.ID, r.self)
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
		return true, e.out.error(p, e.lineage)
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
	out := r.entriesIf(func(*entry) bool { return true })
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out[:min(n, len(out))]
}

// Welcome returns the entries for a node that joins: at most MaxSample, and lasting members before ephemeral
// and removed ones.
func (r *Roster) Welcome() []RosterEntry {
	out := append(r.entriesIf((*entry).isLasting), r.entriesIf(func(e *entry) bool { return !e.isLasting() })...)
	return out[:min(MaxSample, len(out))]
}

// Current returns the entries of the members that were not removed.
func (r *Roster) Current() []RosterEntry {
	return r.entriesIf(func(e *entry) bool { return e.out == nil })
}

func (r *Roster) entriesIf(isWanted func(*entry) bool) []RosterEntry {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := []RosterEntry{}
	for p, e := range r.members {
		if isWanted(e) {
			out = append(out, RosterEntry{Peer: p, Chain: e.chain})
		}
	}
	return out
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
	dirty, hasUnsavedAncestors := r.dirty, r.hasUnsavedAncestors
	r.mu.Unlock()
	if hasUnsavedAncestors { // the entries cannot be loaded without them
		if err := r.SaveRemovals(h, sync); err != nil {
			return err
		}
	}
	if !dirty {
		return nil
	}

	r.mu.Lock()
	r.dirty = false
	r.mu.Unlock()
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
	_, _ = r.AddRecords(all, protocol.Never())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hasUnsavedAncestors = false
	return err
}
