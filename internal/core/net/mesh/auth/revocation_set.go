package auth

import (
	"log/slog"

	"github.com/meshnode/meshnode/protocol"
)

// Revocations is the set of a roster's revocations, in the form in which package setsync spreads it. The
// exported fields must be set before use. It is safe for concurrent use.
type Revocations struct {
	Roster *Roster
	Logger *slog.Logger
	// Enforce is called after new revocations were added to the roster.
	Enforce func()
}

// Sums implements setsync.Set.
func (r Revocations) Sums() [][]byte { return r.Roster.removalSums() }

// MissingFrom implements setsync.Set.
func (r Revocations) MissingFrom(have [][]byte) []protocol.Signed {
	return r.Roster.removalsMissingFrom(have)
}

// Add implements setsync.Set.
func (r Revocations) Add(list []protocol.Signed) (isNew bool) {
	for _, s := range list {
		fresh, err := r.Roster.Remove(s, r.Roster.Clock())
		if err != nil {
			r.Logger.Info("ignoring an invalid revocation", "err", err)
		}
		isNew = isNew || fresh
	}
	if isNew {
		r.Enforce()
	}
	return isNew
}
