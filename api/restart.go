package api

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// RestartOptions configures the restart of a node's process.
type RestartOptions struct {
	Program string `json:"program"`       // the absolute path of the executable that the node is to run
	Now     bool   `json:"now,omitempty"` // end the work that cannot be kept
}

// Restart describes the restart of a node's process.
type Restart struct {
	// Began is false if the node goes on as it is, because of the work in Ended.
	Began   bool   `json:"began"`
	Version string `json:"version,omitempty"` // of the new process, once that is ready
	// Kept lists the scripts and replicas that go on, and Ended the other work.
	Kept  []LocalWork `json:"kept"`
	Ended []LocalWork `json:"ended"`
}

// LocalWork is a task, a pool or a process on one node.
type LocalWork struct {
	Job   protocol.CID `json:"job,omitempty"`  // of a task
	Task  string       `json:"task,omitempty"` // likewise
	Name  string       `json:"name"`
	Since time.Time    `json:"since,omitzero"`
	// Why says why it cannot outlast a restart, if it cannot.
	Why string `json:"why,omitempty"`
}
