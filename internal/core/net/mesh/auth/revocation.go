package auth

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

// Removed members and revoked tokens follow from a grow-only set of signed records. Every node
// evaluates the set in the same way, so the order of arrival does not matter.

const (
	// maxRemovals bounds the number of records, and maxRemovalsBytes their total size. The rest of a set and of
	// its file is for the ancestors.
	maxRemovals      = MaxRoster
	maxRemovalsBytes = datadir.MaxListBytes * 3 / 4
)

// RemovedError reports that a node is no longer allowed in the mesh. It wraps protocol.ErrRemoved.
type RemovedError struct {
	Node peer.ID
	// Subject is what was revoked: the node, one of its inviters, or the key of its token.
	Subject peer.ID
	By      peer.ID
	ByName  string
	At      time.Time

	token  bool
	proof  protocol.Signed
	signer lineage // of the proof
}

func (e *RemovedError) Error() string {
	when := fmt.Sprintf("by %s (%s) on %s UTC", e.ByName, e.By, e.At.UTC().Format(time.DateTime))
	switch {
	case e.Subject == e.Node:
		return "this node was removed from the mesh " + when
	case e.token:
		return "this node's token was revoked " + when
	}
	return fmt.Sprintf("this node's token was issued by %s, which was removed from the mesh %s", e.Subject, when)
}

func (e *RemovedError) Unwrap() error { return protocol.ErrRemoved }

// removal is one signed record.
type removal struct {
	signed protocol.Signed
	sum    [sha256.Size]byte
	open   *protocol.Removal
	by     lineage // of the signer
}

// revocation combines all records about one member or key.
type revocation struct {
	last        *removal // the latest record, whose Stay list applies
	at          int64    // the time of the earliest record
	compromised bool
	stay        map[peer.ID]struct{}
}

// signsUntil returns the latest date of a valid signature by the removed member. What it signed just
// before its removal bears a later date if its clock was fast.
func (o *revocation) signsUntil() time.Time {
	if o.compromised {
		return time.Unix(o.at+1, -1)
	}
	return time.Unix(o.at, 0).Add(protocol.MaxClockError)
}

// removals is the part of a roster that holds revocations. The roster's lock guards it.
type removals struct {
	records map[[sha256.Size]byte]*removal
	sorted  []*removal // by date
	bytes   int
	out     map[peer.ID]*revocation
}

// add stores verified records, and applies them.
func (r *removals) add(records []*removal) (isNew bool, err error) {
	if r.records == nil {
		r.records = map[[sha256.Size]byte]*removal{}
		r.out = map[peer.ID]*revocation{}
	}
	applied := len(r.sorted)
	slices.SortFunc(records, compareRemovals)
	for _, rec := range records {
		if r.records[rec.sum] != nil {
			continue
		}
		if len(r.records) >= maxRemovals || r.bytes+len(rec.signed.Body) > maxRemovalsBytes {
			err = fmt.Errorf("%w: the mesh remembers %d removals", ErrFull, len(r.records))
			break
		}
		r.records[rec.sum] = rec
		r.sorted = append(r.sorted, rec)
		r.bytes += len(rec.signed.Body)
		isNew = true
	}

	if !slices.IsSortedFunc(r.sorted, compareRemovals) { // a late record may void those after it
		slices.SortFunc(r.sorted, compareRemovals)
		r.out = map[peer.ID]*revocation{}
		applied = 0
	}
	for _, rec := range r.sorted[applied:] {
		r.apply(rec)
	}
	return isNew, err
}

func compareRemovals(a, b *removal) int {
	return cmp.Or(cmp.Compare(a.open.At, b.open.At), bytes.Compare(a.sum[:], b.sum[:]))
}

// apply gives effect to the next record in date order, unless its author is already revoked.
func (r *removals) apply(rec *removal) {
	if r.revocationOf(rec.open.By, rec.by, nil) != nil {
		return
	}
	o := r.out[rec.open.Subject]
	if o == nil {
		o = &revocation{at: rec.open.At}
		r.out[rec.open.Subject] = o
	}
	o.last = rec
	if rec.open.Compromised {
		o.compromised = true
	}
	o.stay = map[peer.ID]struct{}{}
	for _, p := range rec.open.Stay {
		o.stay[p] = struct{}{}
	}
}

// verdicts caches the results of revocationAlong for ancestors while the records are unchanged.
type verdicts map[*ancestor]*revocation

// revocationOf returns the revocation that excludes p, which has this lineage, or nil. The cache may be nil.
func (r *removals) revocationOf(p peer.ID, l lineage, cache verdicts) *revocation {
	if len(r.out) == 0 {
		return nil
	}
	if o := r.out[p]; o != nil {
		return o
	}
	return r.revocationAlong(l, cache)
}

// revocationAlong returns the revocation of the first inviter or token whose invitee does not stay, or nil.
func (r *removals) revocationAlong(l lineage, cache verdicts) *revocation {
	o, isCached := cache[l.above]
	if l.above != nil && !isCached {
		o = r.revocationAlong(l.above.lineage, cache)
		if cache != nil {
			cache[l.above] = o
		}
	}
	if o != nil {
		return o
	}
	for _, g := range l.own {
		for _, by := range []peer.ID{g.By, g.Key} {
			if o := r.out[by]; o != nil {
				if _, stays := o.stay[g.To]; !stays {
					return o
				}
			}
		}
	}
	return nil
}

// error explains the revocation to p, which has this lineage.
func (o *revocation) error(p peer.ID, l lineage) *RemovedError {
	rec := o.last.open
	e := &RemovedError{
		Node: p, Subject: rec.Subject, By: rec.By, ByName: rec.ByName, At: time.Unix(o.at, 0),
		proof: o.last.signed, signer: o.last.by,
	}
	if rec.Subject != p {
		e.token = slices.ContainsFunc(slices.Collect(l.grants()), func(g protocol.Grant) bool { return g.Key == rec.Subject })
	}
	return e
}

// RemovalOf returns the reason why p is excluded, or nil.
func (r *Roster) RemovalOf(p peer.ID) *RemovedError {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if e := r.members[p]; e != nil && e.out != nil {
		return e.out.error(p, e.lineage)
	}
	if o := r.removed.out[p]; o != nil {
		return o.error(p, lineage{})
	}
	return nil
}
