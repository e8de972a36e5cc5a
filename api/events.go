package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// MeshEventKind says what a MeshEvent reports. Later releases may add kinds.
type MeshEventKind string

// The kinds of events.
const (
	EventJobSucceeded MeshEventKind = "job-succeeded"
	EventJobFailed    MeshEventKind = "job-failed" // or is final with failed commands
	EventJobCancelled MeshEventKind = "job-cancelled"
	EventRunSucceeded MeshEventKind = "run-succeeded"
	EventRunFailed    MeshEventKind = "run-failed"
	EventRunSkipped   MeshEventKind = "run-skipped"
	EventRunsMissed   MeshEventKind = "runs-missed" // their schedule dropped them before this node saw them
	EventCrashLoop    MeshEventKind = "crash-loop"
	EventNoReplicas   MeshEventKind = "no-replicas"
	EventNodeLost     MeshEventKind = "node-lost"
	EventNodeStopped  MeshEventKind = "node-stopped" // it announced its departure
	EventNodeAway     MeshEventKind = "node-away"    // it is portable
	EventNodeOffline  MeshEventKind = "node-offline" // this node did not see how it went
	EventCutOff       MeshEventKind = "cut-off"      // this node is probably the absent one
	EventTooFewCopies MeshEventKind = "too-few-copies"
	EventStoreFull    MeshEventKind = "store-full" // little more than its reserve is free
)

// MeshEventKinds returns all kinds of events.
func MeshEventKinds() []MeshEventKind {
	return []MeshEventKind{
		EventJobSucceeded, EventJobFailed, EventJobCancelled, EventRunSucceeded, EventRunFailed, EventRunSkipped, EventRunsMissed,
		EventCrashLoop, EventNodeLost, EventNodeStopped, EventNodeAway, EventNodeOffline, EventCutOff, EventTooFewCopies,
		EventNoReplicas, EventStoreFull,
	}
}

// MeshEvent is something that the operator of a mesh should know.
type MeshEvent struct {
	// ID is unique, and the same when a delivery is repeated. All nodes agree on it for the end of a job or run.
	ID   string        `json:"id"`
	Kind MeshEventKind `json:"kind"`
	// Time is when a job ended, a run was scheduled or a service's trouble began. Otherwise it is when this node noticed.
	Time time.Time `json:"time"`
	Text string    `json:"text"`           // for people
	Name string    `json:"name,omitempty"` // of the job, or else of the node

	Job       protocol.CID `json:"job,omitempty"`
	Submitter peer.ID      `json:"submitter,omitempty"`
	Node      peer.ID      `json:"node,omitempty"` // the subject, or the worker of a run
	// Run is the number of a scheduled run. If the event stands for Count runs, it is the last of them.
	Run    *int `json:"run,omitempty"`
	Count  int  `json:"count,omitempty"`
	Failed int  `json:"failed,omitempty"` // of a job's commands, or of the missed runs
}

// EventCounts sums up the events that a node has recorded. The sums survive restarts.
type EventCounts struct {
	Kinds map[string]int64 `json:"kinds"` // by MeshEventKind
	// Pending counts the events that the node's command has yet to accept, and Undelivered those that it never did.
	Pending     int   `json:"pending"`
	Undelivered int64 `json:"undelivered"`
}
