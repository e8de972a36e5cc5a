package protocol

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Explain asks for the receiver's history of a job or one of its tasks, and for what it is
// currently waiting on. From is the index of the first event to return.
type Explain struct {
	Job  CID  `cbor:"1,keyasint"`
	Task *Key `cbor:"3,keyasint,omitempty"`
	From int  `cbor:"4,keyasint"`
}

// Bounded implements Question.
func (e Explain) Bounded() bool {
	if e.Task != nil && !e.Task.valid() {
		return false
	}
	return e.Job.Defined() && e.From >= 0
}

// ExplainAnswer is one page of the history.
type ExplainAnswer struct {
	Answerer
	Story []Event `cbor:"10,keyasint,omitempty"`
	Now   *Now    `cbor:"11,keyasint,omitempty"` // of the named task, or of the job
	Stall *Stall  `cbor:"40,keyasint,omitempty"` // only from the active coordinator; earlier releases send none
}

// Bounded implements Answer.
func (a ExplainAnswer) Bounded() bool {
	if a.Now != nil && (len(a.Now.State) > MaxName || len(a.Now.Text) > MaxText) {
		return false
	}
	return len(a.Story) <= MaxStoryPage && all(a.Story, (*Event).bounded) && a.Stall.bounded()
}

// EventKind is the type of an Event.
type EventKind string

const (
	EventOffered    EventKind = "offered"     // to Peers
	EventBid        EventKind = "bid"         // Peer could start after Took, with up to Tasks
	EventRefused    EventKind = "refused"     // Peer, for the reason Text
	EventFull       EventKind = "full"        // Peer has no free capacity
	EventSilent     EventKind = "silent"      // Peer did not respond
	EventAwarded    EventKind = "awarded"     // to Peer
	EventStayed     EventKind = "stayed"      // on Peer, near its data, for the reason Text
	EventMoved      EventKind = "moved"       // to Peer, away from its data, for the reason Text
	EventRecalled   EventKind = "recalled"    // from Peer, which was still waiting for its data: Text
	EventStarted    EventKind = "started"     // on Peer
	EventStolen     EventKind = "stolen"      // by Peer, from the first of Peers
	EventLost       EventKind = "lost"        // Peer no longer holds the task, for the reason Text
	EventSpeculate  EventKind = "speculated"  // offered as a backup for Peer, for the reason Text
	EventReleased   EventKind = "released"    // Peer was told that the task finished elsewhere
	EventDone       EventKind = "done"        // by Peer, in Took
	EventFailed     EventKind = "failed"      // on Peer: Text
	EventResult     EventKind = "result lost" // no node has the result, so the task runs again
	EventReopened   EventKind = "reopened"    // the job, by Peer, for the reason Text
	EventPreempted  EventKind = "preempted"   // the run on Peer gave way to other work
	EventSuperseded EventKind = "superseded"  // Peer was told to stop, because the run on the first of Peers goes on
	EventSteward    EventKind = "steward"     // Peer started or stopped coordinating: Text
)

// Event is an entry in the history of some tasks, or of the job if Tasks is empty.
type Event struct {
	At    time.Time     `cbor:"1,keyasint"`
	Kind  EventKind     `cbor:"2,keyasint"`
	Tasks []Key         `cbor:"3,keyasint,omitempty"`
	Peer  peer.ID       `cbor:"4,keyasint,omitempty"`
	Peers []peer.ID     `cbor:"5,keyasint,omitempty"`
	Took  time.Duration `cbor:"6,keyasint,omitempty"`
	Room  int           `cbor:"7,keyasint,omitempty"`
	Text  string        `cbor:"8,keyasint,omitempty"`
	Times int           `cbor:"9,keyasint,omitempty"` // the number of consecutive repeats, if more than one
	// CommandsFailed counts the failed shell commands of a task that is done.
	CommandsFailed int `cbor:"10,keyasint,omitempty"`
}

// Now describes the current state of a task or job and what it is waiting on.
type Now struct {
	State string `cbor:"1,keyasint"` // done, running, queued, offered, ready, waiting, failed
	Text  string `cbor:"2,keyasint"`
}
