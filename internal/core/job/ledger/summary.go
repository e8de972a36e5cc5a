package ledger

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Summary is what queries and repair need to know about an ended job. It is derived from the ledger,
// so a missing summary is rebuilt by loading the job.
type Summary struct {
	State protocol.JobState `cbor:"1,keyasint"`
	End   protocol.FactKind `cbor:"2,keyasint"`
	// Outcome is nil unless the job has a result and this node has the receipts that describe it.
	Outcome   *Outcome  `cbor:"3,keyasint,omitempty"`
	Created   time.Time `cbor:"4,keyasint"`
	KeepUntil time.Time `cbor:"5,keyasint"`
	// Version is what anti-entropy compares. Summaries of older releases have none.
	Version protocol.Digest `cbor:"10,keyasint,omitzero"`
	// IsTombstone means that the job is erased, and that this is all the node has of it; see Tombstone.
	IsTombstone bool `cbor:"11,keyasint,omitempty"`
}

// Removed reports whether the job was removed. The summary may be nil.
func (s *Summary) Removed() bool { return s != nil && s.State.Removal != nil }

// Erased reports whether the summary is a tombstone. It may be nil.
func (s *Summary) Erased() bool { return s != nil && s.IsTombstone }

// IsContested reports whether the job has had successes with different outputs. The summary may be nil.
func (s *Summary) IsContested() bool { return s != nil && !s.State.Contest.IsZero() }

// IsWhole reports whether this node has all the records that an ended job needs. The summary may be nil.
func (s *Summary) IsWhole() bool {
	if s == nil {
		return false
	}
	return s.End != protocol.Final || s.Outcome != nil || s.Removed()
}
