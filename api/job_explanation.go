package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Explanation is the history and the current state of a job or of one of its tasks, as its
// coordinators (stewards) report them.
type Explanation struct {
	Job    JobStatus    `json:"job"`
	Task   string       `json:"task,omitempty"` // STAGE/INDEX; empty for the whole job
	Stages []StageShare `json:"stages"`         // empty if the manifest is unavailable

	// Events are sorted by the clocks of the coordinators that reported them. A coordinator drops
	// the oldest events of a long job, and all events of a running job when it restarts.
	Events  []StoryEvent `json:"events"`
	Dropped int          `json:"dropped"` // the number of older events that were left out

	Runs    []RunShare    `json:"runs"`    // the finished runs of the task; empty for a job
	Workers []WorkerShare `json:"workers"` // most runs first; empty for a task
	Now     NowState      `json:"now"`
	Told    []peer.ID     `json:"told"`   // the coordinators that responded
	Silent  []peer.ID     `json:"silent"` // the coordinators that did not

	// Timing is nil for a task, and for a job that has no result.
	Timing *Timing `json:"timing,omitempty"`
}

// Timing estimates where the time of a job went. The five phases add up to Total.
type Timing struct {
	Total    time.Duration `json:"total_ns"`    // from the job's start until it was final, or until now
	Waiting  time.Duration `json:"waiting_ns"`  // queues, scheduling, and runs that do not count
	Fetching time.Duration `json:"fetching_ns"` // stages of several tasks, while they waited for input
	Running  time.Duration `json:"running_ns"`  // the rest of those stages
	Serial   time.Duration `json:"serial_ns"`   // stages of one task
	Copying  time.Duration `json:"copying_ns"`  // after the last task
	// Doubled is what Total would be with the same tasks on twice as many nodes.
	Doubled time.Duration `json:"doubled_ns"`

	// SuggestSpread means that the few holders of an input limited the job.
	SuggestSpread bool `json:"suggest_spread"`
	// SuggestPartitions means that the job's only reducer took most of the time.
	SuggestPartitions bool `json:"suggest_partitions"`
}

// MinAdvisedTime is how long a job must take to reach its result before its Timing suggests anything.
const MinAdvisedTime = 5 * time.Second

// StageShare is the progress of a stage.
type StageShare struct {
	Stage  int                `json:"stage"`
	Name   string             `json:"name"`
	Kind   protocol.StageKind `json:"kind"`
	From   []int              `json:"from"`   // the stages that it reads; empty if it reads inputs
	Beside []int              `json:"beside"` // the stages that each task reads whole
	Tasks  int                `json:"tasks"`
	Done   int                `json:"done"`
	Runs   int                `json:"runs"`    // finished runs, including failed and repeated ones
	Failed int                `json:"failed"`  // failed runs
	Took   time.Duration      `json:"took_ns"` // the total time of all runs
	Reused int                `json:"reused"`  // runs that reused the result of an earlier job
	// CommandsFailed counts failed commands of "meshnode each". Their runs do not count as failed.
	CommandsFailed int `json:"commands_failed,omitempty"`
}

// WorkerShare is the work that one node did for a job.
type WorkerShare struct {
	Peer   peer.ID       `json:"peer"`
	Runs   int           `json:"runs"` // successful runs
	Failed int           `json:"failed"`
	Took   time.Duration `json:"took_ns"` // the total time of all runs
	// Read counts the bytes that successful runs read from inputs and from other stages. Only jobs
	// with a shuffle count them.
	Read int64 `json:"read_bytes"`
	// CommandsFailed counts failed commands of "meshnode each". Their runs do not count as failed.
	CommandsFailed int `json:"commands_failed,omitempty"`
}

// RunShare is one run of a task.
type RunShare struct {
	Peer   peer.ID       `json:"peer"`
	Took   time.Duration `json:"took_ns"`
	Failed string        `json:"failed"` // the reason, if the run failed
	Reused bool          `json:"reused"` // the result of an earlier job was reused
	// CommandsFailed counts the run's failed commands in a job of "meshnode each".
	CommandsFailed int `json:"commands_failed,omitempty"`
	// Discarded means that the run does not count, because another run of its task was preferred.
	Discarded bool `json:"discarded,omitempty"`
}

// StoryEvent is an event in a job's history. The kind determines which fields are set; see
// protocol.EventKind.
type StoryEvent struct {
	At    time.Time          `json:"at"`
	Kind  protocol.EventKind `json:"kind"`
	Tasks []string           `json:"tasks,omitempty"` // STAGE/INDEX; empty for an event of the job
	Peer  peer.ID            `json:"peer,omitempty"`
	Peers []peer.ID          `json:"peers,omitempty"`
	Took  time.Duration      `json:"took_ns,omitempty"`
	Room  int                `json:"room,omitempty"` // the number of tasks in a bid
	Text  string             `json:"text,omitempty"`
	Times int                `json:"times,omitempty"` // the number of occurrences, if more than one
	By    peer.ID            `json:"told_by,omitempty"`
	// CommandsFailed counts the failed commands of a task that is done.
	CommandsFailed int `json:"commands_failed,omitempty"`
}

// NowState is the current state of a task or a job, with an explanation.
type NowState struct {
	// State is done, running, queued, offered, ready or waiting for a task. For a job, it is the
	// job's state or waiting.
	State string `json:"state"`
	Text  string `json:"text"`
}

// Counter is a number that the programs of a job have added to.
type Counter struct {
	Group string `json:"group"`
	Name  string `json:"name"`
	Value int64  `json:"value"`
}

// TaskDone is a finished task and its result.
type TaskDone struct {
	Task    string        `json:"task"` // STAGE/INDEX
	Index   int           `json:"index"`
	Worker  peer.ID       `json:"worker"`
	Took    time.Duration `json:"took_ns"`
	Result  protocol.CID  `json:"result"` // stored on the node that reports it
	Size    int64         `json:"size"`
	Content []byte        `json:"content,omitempty"` // the result itself, if it is small
	// Failed explains why a task that may start at most once has no result.
	Failed string `json:"failed,omitempty"`
}
