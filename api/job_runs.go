package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// RunState is the state of one run of a task.
type RunState string

// The states of a run.
const (
	RunRunning     RunState = "running"
	RunSilent      RunState = "silent" // it has not ended, and its node has sent no heartbeat lately
	RunSucceeded   RunState = "succeeded"
	RunFailed      RunState = "failed"      // the run has failed, or a command or an item in it
	RunInterrupted RunState = "interrupted" // it was stopped before its program had ended
	RunSuperseded  RunState = "superseded"  // it was stopped in favor of another run
)

// JobRun describes one run of a task.
type JobRun struct {
	Task   string        `json:"task"` // STAGE/INDEX
	Worker peer.ID       `json:"worker,omitempty"`
	State  RunState      `json:"state"`
	Took   time.Duration `json:"took_ns"` // so far, if it has not ended
	// Counts means that the task's result is that of this run.
	Counts bool `json:"counts"`
	// Reason says why the run was stopped, or why it failed without a result.
	Reason string `json:"reason,omitempty"`
	// Result is what the run has produced, if anything. For a command, that is its report.
	Result protocol.CID `json:"result,omitempty"`

	// SilentSince is the time of the last heartbeat of a silent run. RepeatAt is when its task is offered to
	// other nodes. That is zero if the task may run only once, or the job waits with protocol.CauseAway.
	SilentSince time.Time `json:"silent_since,omitzero"`
	RepeatAt    time.Time `json:"repeat_at,omitzero"`
}

// ChangedOutcome links a retry or a dependent to an earlier job whose failure let it start. That failure has since
// been voided by a success or a running task on the other side of a partition.
type ChangedOutcome struct {
	Job         protocol.CID `json:"job"`
	Name        string       `json:"name"`
	Earlier     protocol.CID `json:"earlier"`
	EarlierName string       `json:"earlier_name"`
	// Retry means that Job is a retry of Earlier. Otherwise it has waited for Earlier.
	Retry bool `json:"retry"`
	// Uncertain means that Job accepts any outcome, and so may have started only after the change.
	Uncertain bool `json:"uncertain"`
}
