package voting

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/protocol"
)

// Op is the kind of a Request.
type Op uint8

// The requests that a voter serves only in the epoch that it has installed.
const (
	OpLook    Op = iota // return the row of Name
	OpStore             // store Row, unless your entry is newer than Parent
	OpPage              // return the first rows in Range, unless they have the digest Sum
	OpChanges           // return the rows in Range that have changed since Mark
	OpSeal              // vote on the next epoch
)

// The requests that any member serves.
const (
	OpStatus Op = iota + 16 // return your Standing, and your Verdict on the epoch
	OpCheck                 // examine the voters, because an operation is waiting for them
	OpInvite                // copy the keys from me, so that you can become a voter
	OpFence                 // take no part in epochs before this founding, and return your Standing
	OpLegacy                // like OpPage, for your entries of earlier releases
)

// IsReserved reports whether only a storing member may send the request.
func (op Op) IsReserved() bool { return op == OpSeal || op >= OpInvite }

// Request asks a node about the keys. The transport carries the sender's newest Config beside it, and that of the
// receiver beside the Response; see [Voter.Learn].
type Request struct {
	Op    Op                 `cbor:"1,keyasint"`
	Epoch Epoch              `cbor:"2,keyasint,omitzero"`
	Name  protocol.EntryName `cbor:"3,keyasint"`

	Row    *protocol.Row   `cbor:"4,keyasint,omitempty"`
	Parent *protocol.Stamp `cbor:"5,keyasint,omitempty"` // nil if the name was absent
	// Sweeps holds Response.Sweep of each voter when the sender looked.
	Sweeps []uint64 `cbor:"6,keyasint,omitempty"`

	Range Range              `cbor:"7,keyasint,omitzero"`
	Sum   *protocol.Digest   `cbor:"8,keyasint,omitempty"`
	Mark  Mark               `cbor:"9,keyasint,omitzero"`
	Wait  bool               `cbor:"10,keyasint,omitempty"` // the transport may delay an empty response to OpChanges
	Seal  *consensus.Request `cbor:"11,keyasint,omitempty"`
}

// Bounded reports whether an honest node could have sent the request.
func (q *Request) Bounded() bool {
	switch {
	case q == nil, len(q.Sweeps) > MaxVoters:
		return false
	case q.Op == OpStore:
		return q.Row != nil && !q.Row.IsAbsent()
	case q.Op == OpSeal:
		return q.Seal != nil && len(q.Seal.Entry) <= protocol.MaxEntryValue
	}
	return true
}

// Verdict says why a node has not done what was asked.
type Verdict uint8

// The verdicts.
const (
	Done       Verdict = iota
	Conflict           // it has a newer entry, or a later fence
	Full               // its disk is full
	OtherEpoch         // it knows another epoch, or none
	Installing         // it is copying the keys
	NoVote             // it is no voter, or has lost the store that was one
	Fenced             // it waits for a founding
	Declined           // it cannot become a voter now
)

// Response answers a Request.
type Response struct {
	Verdict Verdict        `cbor:"1,keyasint,omitempty"`
	Rows    []protocol.Row `cbor:"2,keyasint,omitempty"`
	// Sweep changes whenever the voter drops expired entries.
	Sweep uint64 `cbor:"3,keyasint,omitempty"`

	// Until is the end of the range that Rows cover. IsSame replaces the rows if they have the digest.
	Until  protocol.EntryName `cbor:"4,keyasint"`
	IsSame bool               `cbor:"5,keyasint,omitempty"`

	// Mark is where the next OpChanges starts. Gap means that the changes before it are unknown, and More that some
	// follow it.
	Mark    Mark  `cbor:"6,keyasint,omitzero"`
	Gap     bool  `cbor:"7,keyasint,omitempty"`
	More    bool  `cbor:"8,keyasint,omitempty"`
	Written Write `cbor:"9,keyasint,omitzero"`

	Standing *Standing           `cbor:"10,keyasint,omitempty"`
	Seal     *consensus.Response `cbor:"11,keyasint,omitempty"`
}

// Answers reports whether an honest node could have sent the response to a request.
func (r *Response) Answers(q *Request) bool {
	switch {
	case r == nil, len(r.Rows) > pageRows:
		return false
	case q.Op == OpStatus, q.Op == OpFence, q.Op == OpInvite:
		return r.Standing != nil && r.Standing.isWellFormed()
	case r.Verdict != Done:
		return true
	case q.Op == OpLook:
		return len(r.Rows) == 1 && r.Rows[0].Name == q.Name
	case q.Op == OpPage, q.Op == OpLegacy:
		return q.Range.isCoveredBy(r)
	}
	return true
}

// is reports whether a response, which may be nil, has a verdict.
func (r *Response) is(v Verdict) bool { return r != nil && r.Verdict == v }

// Responses holds the responses to one request by node. That of a failed call is nil.
type Responses map[peer.ID]*Response

// with returns a function that reports whether a node has responded with a verdict.
func (rs Responses) with(v Verdict) func(peer.ID) bool {
	return func(id peer.ID) bool { return rs[id].is(v) }
}

func (rs Responses) hasAnyFailed() bool {
	for _, r := range rs {
		if !r.is(Done) {
			return true
		}
	}
	return false
}
