package auth

import (
	"cmp"
	"crypto/sha256"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/setsync"
	"github.com/meshnode/meshnode/protocol"
)

// Revocations is the set of a roster's revocations and ancestors, in the form in which package setsync spreads it. The
// exported fields must be set before use. It is safe for concurrent use.
type Revocations struct {
	Roster *Roster
	Logger *slog.Logger
	// Enforce is called after new records were added to the roster.
	Enforce func()
}

// Sums implements setsync.Set.
func (r Revocations) Sums() [][]byte {
	r.Roster.mu.RLock()
	defer r.Roster.mu.RUnlock()
	var out [][]byte
	for _, a := range r.Roster.ancestors {
		out = append(out, a.sum[:])
	}
	for _, rec := range r.Roster.removed.sorted {
		out = append(out, rec.sum[:])
	}
	return out
}

// MissingFrom implements setsync.Set.
func (r Revocations) MissingFrom(have [][]byte) []protocol.Signed {
	known := map[string]bool{}
	for _, sum := range have {
		known[string(sum)] = true
	}
	return setsync.Page(r.Roster.recordsExcept(known))
}

// Add implements setsync.Set.
func (r Revocations) Add(list []protocol.Signed) (isNew bool) {
	isNew, err := r.Roster.AddRecords(list, r.Roster.Clock())
	if err != nil {
		r.Logger.Info("ignoring an invalid revocation", "err", err)
	}
	if isNew {
		r.Enforce()
	}
	return isNew
}

// recordsExcept returns the records whose hashes are not known. Each can be verified with those before it.
func (r *Roster) recordsExcept(known map[string]bool) (out []protocol.Signed) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, a := range r.sortedAncestors() {
		if !known[string(a.sum[:])] {
			out = append(out, a.record())
		}
	}
	for _, rec := range r.removed.sorted {
		if !known[string(rec.sum[:])] {
			out = append(out, rec.signed)
		}
	}
	return out
}

// Remove adds a revocation record and reports whether it is new. Its effect also depends on the
// other records.
func (r *Roster) Remove(s protocol.Signed, now time.Time) (isNew bool, err error) {
	return r.AddRecords([]protocol.Signed{s}, now)
}

// AddRecords is like Remove for several revocations and ancestors. It skips the invalid ones, and returns the first
// of their errors.
func (r *Roster) AddRecords(all []protocol.Signed, now time.Time) (isNew bool, err error) {
	hasNewAncestors, ancestorErr := r.addAncestors(all)
	var opened []*removal
	var openErr error
	for _, s := range all {
		if isAncestor(s) {
			continue
		}
		rec, err := r.openRemoval(s, now)
		openErr = cmp.Or(openErr, err)
		if rec != nil {
			opened = append(opened, rec)
		}
	}
	hasNewRemovals, addErr := r.addRemovals(opened)

	if hasNewAncestors {
		r.admitPostponed()
	}
	return hasNewAncestors || hasNewRemovals, cmp.Or(ancestorErr, openErr, addErr)
}

// addAncestors adds the ancestors among some records.
func (r *Roster) addAncestors(all []protocol.Signed) (isNew bool, firstErr error) {
	for _, s := range all {
		if !isAncestor(s) {
			continue
		}
		a, err := r.openAncestor(s.Body, nil)
		firstErr = cmp.Or(firstErr, err)
		r.mu.Lock()
		if r.keepAncestor(a) {
			isNew = true
		}
		r.mu.Unlock()
	}
	return isNew, firstErr
}

func (r *Roster) addRemovals(opened []*removal) (isNew bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isNew, err = r.removed.add(opened)
	for _, rec := range opened {
		r.keepAncestor(rec.by.above)
	}
	if isNew {
		r.markRevoked()
	}
	return isNew, err
}

// openRemoval verifies a record. It returns nil if the roster has it already.
func (r *Roster) openRemoval(s protocol.Signed, now time.Time) (*removal, error) {
	rec := &removal{signed: s, sum: sha256.Sum256(protocol.Encode(s))}
	r.mu.RLock()
	isKnown := r.removed.records[rec.sum] != nil
	r.mu.RUnlock()
	if isKnown {
		return nil, nil
	}

	verify := func(chain *protocol.Chain, _, by peer.ID, at time.Time) (roles []string, err error) {
		roles, rec.by, err = r.verify(chain, by, nil, at)
		return roles, err
	}
	var err error
	if rec.open, err = protocol.OpenRemovalWith(verify, s, r.mesh, now); err != nil {
		return nil, err
	}
	return rec, nil
}

// markRevoked applies the records to all entries. The caller holds mu.
func (r *Roster) markRevoked() {
	cache := verdicts{}
	for _, entries := range []map[peer.ID]*entry{r.members, r.former} {
		for p, e := range entries {
			e.out = r.removed.revocationOf(p, e.lineage, cache)
		}
	}
}

// SaveRemovals writes all revocations and ancestors to their file.
func (r *Roster) SaveRemovals(h datadir.Dir, sync bool) error {
	r.saving.Lock()
	defer r.saving.Unlock()
	r.mu.Lock()
	r.hasUnsavedAncestors = false
	r.mu.Unlock()

	err := h.Write(datadir.RemovedFile, protocol.Encode(r.recordsExcept(nil)), sync)
	if err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.hasUnsavedAncestors = true
	}
	return err
}
