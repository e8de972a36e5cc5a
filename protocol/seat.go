package protocol

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// A seat is the room for one rank on one node. This file defines what nodes exchange to gather them.

// Attempt is one run of a task with ranks.
type Attempt struct {
	ID    uint64    // random, and never 0
	Nodes []peer.ID // by rank; all are different
}

// SeatOffer is the part of an Offer that concerns a task with ranks. The bid accepts no task unless
// Attempt is set; it only describes the node's ticket.
type SeatOffer struct {
	Task Key `cbor:"1,keyasint"`
	// Attempt asks the node to reserve the seat. It replaces Reservation in the bid and in the award.
	Attempt uint64 `cbor:"2,keyasint,omitempty"`
	// Turn is when the task first led the waitlist of some node, if it has. It takes the lead from a task
	// whose turn came later.
	Turn time.Time `cbor:"3,keyasint,omitzero"`
	// Backfill is how long the task expects to wait for all of its seats.
	Backfill time.Duration `cbor:"4,keyasint,omitempty"`
}

// bounded accepts nil, because most offers are for tasks without ranks.
func (o *SeatOffer) bounded() bool {
	return o == nil || o.Task.valid() && inRange(o.Backfill, 0, MaxEstimate)
}

// SeatStep says what a Seat message asks or answers.
type SeatStep int

// The first rank's node sends SeatAsk until all answers are SeatHeld.
const (
	SeatAsk     SeatStep = iota + 1
	SeatFree             // the attempt is over; a rank that has started is not affected
	SeatQueued           // the seat will be held once some calls or tasks have ended
	SeatHeld             // its slots and resources are taken
	SeatRefused          // the node has no such seat, and never will
)

// Seat is a message between the first rank's node and the node of another rank.
type Seat struct {
	Job     CID      `cbor:"1,keyasint"`
	Task    Key      `cbor:"2,keyasint"`
	Attempt uint64   `cbor:"3,keyasint"`
	Step    SeatStep `cbor:"4,keyasint"`
	// These are set only with SeatAsk.
	Coordinator peer.ID `cbor:"5,keyasint,omitempty"` // for which the seat was reserved
	Memory      int64   `cbor:"6,keyasint,omitempty"` // see Turn.Memory
}

func (*Seat) kind() byte { return 14 }

func (m *Seat) bounded() bool {
	named := m.Job.Defined() && m.Task.valid() && m.Attempt != 0
	return named && inRange(m.Step, SeatAsk, SeatRefused) && m.Memory >= 0
}

// othersBounded reports whether a list can name the nodes of all ranks but the first.
func othersBounded(ids []peer.ID) bool {
	return peersBounded(ids, MaxRanks-1) && len(slices.Compact(slices.Sorted(slices.Values(ids)))) == len(ids)
}
