package auth

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/setsync"
	"github.com/meshnode/meshnode/protocol"
)

// Removed members and revoked tokens follow from a grow-only set of signed records. Every node
// evaluates the set in the same way, so the order of arrival does not matter.

const (
	// maxRemovals bounds the number of records, and maxRemovalsBytes their total size.
	maxRemovals      = setsync.MaxRecords
	maxRemovalsBytes = 8 << 20
)

// RemovedError reports that a node is no longer allowed in the mesh. It wraps protocol.ErrRemoved.
type RemovedError struct {
	Node peer.ID
	// Subject is what was revoked: the node, one of its inviters, or the key of its token.
	Subject peer.ID
	By      peer.ID
	ByName  string
	At      time.Time

	token bool
	proof protocol.Signed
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
	grants []protocol.Grant // the signer's chain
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
	bytes   int
	out     map[peer.ID]*revocation
}

// Remove adds a revocation record and reports whether it is new. Its effect also depends on the
// other records.
func (r *Roster) Remove(s protocol.Signed, now time.Time) (isNew bool, err error) {
	rec := &removal{signed: s, sum: sha256.Sum256(protocol.Encode(s))}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.removed.records[rec.sum] != nil {
		return false, nil
	}
	if rec.open, err = protocol.OpenRemoval(r.seen, s, r.mesh, now); err != nil {
		return false, err
	}
	if len(r.removed.records) >= maxRemovals || r.removed.bytes+len(s.Body) > maxRemovalsBytes {
		return false, fmt.Errorf("%w: the mesh remembers %d removals", ErrFull, len(r.removed.records))
	}
	rec.grants = grantsOf(rec.open.Chain)
	if r.removed.records == nil {
		r.removed.records = map[[sha256.Size]byte]*removal{}
	}
	r.removed.records[rec.sum] = rec
	r.removed.bytes += len(s.Body)
	r.removed.evaluate()
	for p, e := range r.members {
		e.out = r.removed.revocationOf(p, grantsOf(e.chain))
	}
	for p, e := range r.former {
		e.out = r.removed.revocationOf(p, grantsOf(e.chain))
	}
	return true, nil
}

// evaluate recomputes who is revoked. It applies the records in date order, and skips those whose
// author was already revoked.
func (r *removals) evaluate() {
	all := r.sorted()
	r.out = map[peer.ID]*revocation{}
	for _, rec := range all {
		if r.revocationOf(rec.open.By, rec.grants) != nil {
			continue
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
}

func (r *removals) sorted() []*removal {
	return slices.SortedFunc(maps.Values(r.records), func(a, b *removal) int {
		return cmp.Or(cmp.Compare(a.open.At, b.open.At), bytes.Compare(a.sum[:], b.sum[:]))
	})
}

// revocationOf returns the revocation that excludes p, whose chain has these grants, or nil.
func (r *removals) revocationOf(p peer.ID, grants []protocol.Grant) *revocation {
	if len(r.out) == 0 {
		return nil
	}
	if o := r.out[p]; o != nil {
		return o
	}
	for _, g := range grants {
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

// error explains the revocation to p, whose chain has these grants.
func (o *revocation) error(p peer.ID, grants []protocol.Grant) *RemovedError {
	rec := o.last.open
	return &RemovedError{
		Node: p, Subject: rec.Subject, By: rec.By, ByName: rec.ByName, At: time.Unix(o.at, 0), proof: o.last.signed,
		token: slices.ContainsFunc(grants, func(g protocol.Grant) bool { return g.Key == rec.Subject }),
	}
}

// RemovalOf returns the reason why p is excluded, or nil.
func (r *Roster) RemovalOf(p peer.ID) *RemovedError {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if e := r.members[p]; e != nil && e.out != nil {
		return e.out.error(p, grantsOf(e.chain))
	}
	if o := r.removed.out[p]; o != nil {
		return o.error(p, nil)
	}
	return nil
}

// grantsOf returns the grants of a chain that has already been verified.
func grantsOf(encoded []byte) []protocol.Grant {
	chain, err := protocol.DecodeChain(encoded)
	if err != nil {
		return nil
	}
	return chain.Grants()
}

// removalSums returns the hashes of all records.
func (r *Roster) removalSums() [][]byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := make([][]byte, 0, len(r.removed.records))
	for sum := range r.removed.records {
		out = append(out, sum[:])
	}
	return out
}

// removalsMissingFrom returns the records whose hashes are not in have, as many as fit in one
// message.
func (r *Roster) removalsMissingFrom(have [][]byte) []protocol.Signed {
	known := map[string]bool{}
	for _, sum := range have {
		known[string(sum)] = true
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []protocol.Signed
	room := setsync.MaxRecordBytes
	for _, rec := range r.removed.sorted() {
		size := len(rec.signed.Body) + len(rec.signed.Sig) + 32
		if known[string(rec.sum[:])] || size > room {
			continue
		}
		out, room = append(out, rec.signed), room-size
	}
	return slices.Clip(out)
}

// SaveRemovals writes all revocation records to their file.
func (r *Roster) SaveRemovals(h datadir.Dir, sync bool) error {
	r.mu.RLock()
	var out []protocol.Signed
	for _, rec := range r.removed.sorted() {
		out = append(out, rec.signed)
	}
	r.mu.RUnlock()
	return h.Write(datadir.RemovedFile, protocol.Encode(out), sync)
}
