package protocol

import "bytes"

// IsVoted reports whether the names of s live in the store of a region's voters, where each has exactly one value.
func (s Space) IsVoted() bool { return s == SpaceValues || s == SpaceLocks }

// Row is a name in that store, with its entry. The name is repeated so that a reader need not decode the entry.
type Row struct {
	_      struct{} `cbor:",toarray"`
	Name   EntryName
	Signed Signed // zero if the name is absent
}

// IsAbsent reports whether the name has no entry, not even a tombstone.
func (r Row) IsAbsent() bool { return len(r.Signed.Body) == 0 }

// Equal reports whether two rows have the same entry.
func (r Row) Equal(other Row) bool { return bytes.Equal(r.Signed.Body, other.Signed.Body) }

// Entry decodes the row's entry without verifying it. It returns nil if the name is absent, and fails with ErrEntry.
func (r Row) Entry() (*Entry, error) {
	if r.IsAbsent() {
		return nil, nil
	}
	entry, err := ReadEntry(r.Signed)
	if err != nil {
		return nil, err
	}
	if entry.EntryName != r.Name || !entry.Space.IsVoted() {
		return nil, ErrEntry
	}
	return entry, nil
}
