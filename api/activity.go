package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Activity is what the live members of a region are doing besides jobs. It omits the members that
// did not respond in time.
type Activity struct {
	Pools []Pool  `json:"pools"` // newest first
	Usage []Usage `json:"usage"`
	// FailedPools are those that have ended in the last minutes, and had failed calls. The newest is first.
	FailedPools []Pool `json:"failed_pools,omitempty"`
	Ports       []Port `json:"ports,omitempty"` // sorted by job and task
}

// Pool is an open call session, such as that of a Python pool.
type Pool struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"` // see CallSpec.Name
	Node    peer.ID   `json:"node"` // the caller's node
	Started time.Time `json:"started"`
	Workers int       `json:"workers"`
	Done    int64     `json:"done"` // calls that were answered or given up
	Pending int64     `json:"pending"`
	// Total is the sum of Done and Pending if the caller has told how many calls it holds back, and
	// otherwise 0.
	Total int64 `json:"total"`
	// Failed counts the calls that the caller has reported as failed, and Error describes the latest in one line.
	// Only the pool's own node has Error.
	Failed int64     `json:"failed,omitempty"`
	Error  string    `json:"error,omitempty"`
	Ended  time.Time `json:"ended,omitzero"` // zero while it is open
}

// Port is a port of a running script, to which "meshnode forward" can lead.
type Port struct {
	Job       protocol.CID `json:"job"`
	Task      string       `json:"task"` // STAGE/INDEX
	Node      peer.ID      `json:"node"`
	Port      int          `json:"port"`
	Declared  bool         `json:"declared"` // it is the job's port
	Listening bool         `json:"listening"`
	Allowed   bool         `json:"allowed"` // this member may connect to it
}

// Usage is the measured load of a member's machine, which includes other programs.
type Usage struct {
	Node peer.ID `json:"node"`
	CPUs int     `json:"cpus"` // logical processors
	// CPU is the fraction of their time that the processors were busy in the last moments.
	CPU        float64 `json:"cpu"`
	Memory     int64   `json:"memory"` // bytes
	MemoryUsed int64   `json:"memory_used"`
	// BusySlots counts the slots that tasks and calls take, which can be several for each. A member of an earlier
	// release reports none.
	BusySlots int `json:"busy_slots,omitempty"`
}

// MaxCommandFailures is the number of a job's failed commands that a node describes. Each costs a
// few fetches.
const MaxCommandFailures = 20

// CommandFailure describes a failed command of "meshnode each" or "meshnode submit". For a failed item
// of a Python job, Args is "item INDEX", Reason is the exception's type, and Stderr is its message.
type CommandFailure struct {
	Task    string  `json:"task"` // STAGE/INDEX
	Worker  peer.ID `json:"worker"`
	Args    string  `json:"args"`    // the command's arguments, abbreviated; empty if it has none
	Command string  `json:"command"` // abbreviated; empty if the job's input is no longer stored
	Reason  string  `json:"reason"`  // such as "exit status 3"; empty if the log is lost
	Stderr  string  `json:"stderr"`  // the last line of its standard error, abbreviated
	// Log has the last lines of its log, or of an item's traceback.
	Log string `json:"log,omitempty"`
	// NamesNode means that Reason names the node of the rank that failed, whereas Worker ran the first rank.
	NamesNode bool `json:"names_node,omitempty"`
}
