package auth

import (
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// listsStatements is among the members that stay if a removal also lists the hashes of its subject's statements. Those
// of earlier releases do not. It has the form of a hash.
const listsStatements = peer.ID("\x12\x20meshnode: statements are listed.")

// StayWith returns the protocol.Removal.Stay for some members and the hashes of the statements that remain valid.
func StayWith(members, statements []peer.ID) []peer.ID {
	all := slices.Concat(members, []peer.ID{listsStatements}, statements)
	return all[:max(len(members), min(len(all), protocol.MaxStay))] // a removal must never fail for its statements
}

// Signer is the verified chain with which a node has signed an undated statement. It need not be the node's only one.
type Signer struct {
	Roles []string
	Token peer.ID // the key of the token with which it joined; empty for the founder

	id      peer.ID
	lineage lineage
}

// AdmitSigner is like Admit, but also succeeds if the chain is revoked.
func (r *Roster) AdmitSigner(p peer.ID, chain []byte) (Signer, error) {
	if _, err := r.Admit(p, chain, r.Clock()); err != nil && !errors.Is(err, protocol.ErrRemoved) {
		return Signer{}, err
	}
	e, isKnown := r.entryWith(p, chain)
	if !isKnown {
		opened, err := r.open(p, chain, nil, r.Clock())
		if err != nil {
			return Signer{}, err
		}
		e = *opened
	}
	return Signer{Roles: e.roles, Token: e.own[len(e.own)-1].Key, id: p, lineage: e.lineage}, nil
}

// entryWith returns a copy of the entry of p, if that has the given chain.
func (r *Roster) entryWith(p peer.ID, chain []byte) (_ entry, ok bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if e := r.members[p]; e != nil && slices.Equal(e.chain, chain) {
		return *e, true
	}
	return entry{}, false
}

// Standing is what the removals say about a Signer.
type Standing struct {
	Removed bool
	// Unverifiable means that it was removed with its inviter, which may have made it up.
	Unverifiable bool
	// Distrusted means that it is unverifiable, or that its key may be stolen.
	Distrusted bool
	stay       map[peer.ID]struct{}
}

// Standing returns what the removals say about a signer.
func (r *Roster) Standing(s Signer) Standing {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := r.removed.revocationOf(s.id, s.lineage, nil)
	if out == nil {
		return Standing{}
	}
	isByName := r.removed.out[s.id] != nil
	return Standing{Removed: true, Unverifiable: !isByName, Distrusted: !isByName || out.compromised, stay: out.stay}
}

// Lists reports whether the signer's removal lists a hash.
func (s Standing) Lists(hash peer.ID) bool {
	_, isListed := s.stay[hash]
	return isListed
}

// Upholds reports whether the signer's statement with a hash counts. After a removal, that must list it. A removal by
// an earlier release upholds all statements, unless the signer is distrusted.
func (s Standing) Upholds(hash peer.ID) bool {
	needsListing := s.Distrusted || s.Lists(listsStatements)
	return !needsListing || s.Lists(hash)
}

// EphemeralSince returns when p has joined, if it was invited as an ephemeral member.
func (r *Roster) EphemeralSince(p peer.ID) (joined time.Time, isEphemeral bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	e := r.members[p]
	if e == nil {
		return time.Time{}, false
	}
	return e.ephemeralSince, !e.ephemeralSince.IsZero()
}
