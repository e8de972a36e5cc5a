package api

import (
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Errors of entering a running task.
var (
	// ErrNoAccess reports that the job is not shared with this member, or that its node has access turned off.
	ErrNoAccess = errors.New("access to the task is refused")
	// ErrPortClosed reports that the task does not listen on a port.
	ErrPortClosed = errors.New("the task does not listen on the port")
)

// Everyone stands for every member in the lists of a protocol.Access.
const Everyone = "*"

// TaskRef names a script to enter.
type TaskRef struct {
	// Job is an ID, a prefix of one, the name of one of this member's jobs, or MEMBER/NAME.
	Job string `json:"job"`
	// Task selects a task of an array, by its index there or as STAGE/INDEX. It is empty for a job with
	// one task, and for a whole service.
	Task string `json:"task,omitempty"`
	// Rank selects a rank of a script on several nodes.
	Rank int `json:"rank,omitempty"`
}

// RunningTask is a script that this member may enter.
type RunningTask struct {
	Job      protocol.CID `json:"job"` // a retry, if the job that was named has ended
	Name     string       `json:"name"`
	Task     string       `json:"task"` // STAGE/INDEX
	Node     peer.ID      `json:"node,omitempty"`
	NodeName string       `json:"node_name"`
	Port     int          `json:"port"`  // the job's, or 0
	Shell    bool         `json:"shell"` // the script is an interactive shell
	// PortOnly reports that this member may only connect to Port.
	PortOnly bool `json:"port_only"`
	// Rank is the one on Node, of Ranks in all. Both are 0 unless the job was submitted with ranks.
	Rank  int `json:"rank,omitempty"`
	Ranks int `json:"ranks,omitempty"`
	// Service reports that this is a whole service, which has no Task and no Node, and may have no replica.
	Service bool `json:"service,omitempty"`
}

// Ref returns a reference to exactly this task.
func (t RunningTask) Ref() TaskRef { return TaskRef{Job: t.Job.String(), Task: t.Task, Rank: t.Rank} }

// SessionKind is what a member does in a running task.
type SessionKind string

// The kinds of sessions.
const (
	SessionShell   SessionKind = "shell"
	SessionCommand SessionKind = "command"
	SessionFiles   SessionKind = "sftp"
	SessionForward SessionKind = "forward" // lasts from a client's first connection to a port until the client leaves
)

// Session is a member's presence in a running task.
type Session struct {
	Member     peer.ID     `json:"member"`
	MemberName string      `json:"member_name"` // empty if it is unknown
	Kind       SessionKind `json:"kind"`
	Task       string      `json:"task"` // STAGE/INDEX
	Since      time.Time   `json:"since"`
}
