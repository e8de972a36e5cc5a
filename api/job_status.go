package api

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// JobStatus reports the progress of a job.
type JobStatus struct {
	Job        protocol.CID    `json:"job"`
	Name       string          `json:"name"`
	State      protocol.State  `json:"state"`
	Total      int             `json:"total"` // tasks in all stages
	Done       int             `json:"done"`
	Running    int             `json:"running"`
	Queued     int             `json:"queued"`
	Executions int             `json:"executions"` // task runs, including repeated runs of programs
	Root       protocol.CID    `json:"root"`
	Stewards   []peer.ID       `json:"stewards"` // the job's coordinators, in rank order
	Workers    map[peer.ID]int `json:"workers"`  // tasks completed by each worker
	Started    *time.Time      `json:"started"`  // nil until it is known
	Finished   *time.Time      `json:"finished"`
	Error      string          `json:"error"`

	Submitter  peer.ID `json:"submitter"`
	Person     string  `json:"person,omitempty"` // the submitter's owner, if it has one
	Copies     int     `json:"copies"`           // replication factor in effect
	InputBytes int64   `json:"input_bytes"`
	BytesDone  int64   `json:"bytes_done"` // estimate of the input bytes processed
	Parts      int     `json:"parts"`      // number of files that Root concatenates
	Waiting    string  `json:"waiting"`    // why no task is running, if none is

	Policy     protocol.Policy `json:"policy"`     // with defaults filled in
	RunUntil   *time.Time      `json:"run_until"`  // the job's deadline; nil until it is known
	Region     string          `json:"region"`     // region whose members coordinate the job
	Shards     int             `json:"shards"`     // groups of tasks coordinated together; always 1
	Ambiguous  bool            `json:"ambiguous"`  // a task had different results, of which one counts
	Distrusted []peer.ID       `json:"distrusted"` // outvoted workers, whose results this job ignores

	// CopiesWanted is the replication factor that the submitter requested, or 0 until it is known.
	CopiesWanted int           `json:"copies_wanted"`
	Mode         protocol.Mode `json:"mode"`
	// Require restricts the nodes that may run the job's programs. It is empty in job listings.
	Require protocol.Require `json:"require"`
	// Commands reports that the tasks run commands of "meshnode each". Each command produces a
	// report with its output, its exit status and its files.
	Commands bool `json:"commands"`
	// RetryOf is the job whose failed commands or calls this job reruns, if any.
	RetryOf protocol.CID `json:"retry_of,omitempty"`
	// LeftOut is JobSpec.LeftOut, once the job or one of its commands has failed, or it was canceled. Only the
	// status of a single job has it.
	LeftOut protocol.LeftOut `json:"left_out,omitempty"`
	// CommandsDone counts the commands that have ended, including failed ones. Parts is the number
	// of commands; Total also counts the tasks that concatenate their reports.
	CommandsDone int `json:"commands_done"`
	// CommandsFailed counts the commands that have failed so far. A failed command does not fail
	// its task.
	CommandsFailed int `json:"commands_failed"`
	// Items is JobSpec.Items, and ItemsDone counts the items that have ended, including failed ones.
	// In such a job, CommandsFailed counts the failed items.
	Items     int `json:"items,omitempty"`
	ItemsDone int `json:"items_done,omitempty"`
	// Uncommitted reports that an attached job would not survive the loss of its submitter's node. If
	// the job has ended, its result is safe, but its failed commands could not be retried.
	Uncommitted bool `json:"uncommitted,omitempty"`
	// CommitError says why the last attempt to copy the inputs of an uncommitted job failed. Only the
	// submitter's node reports it.
	CommitError string `json:"commit_error,omitempty"`

	// Place is the job's best place in the queue of any node, from 1, or 0 if no task waits in one.
	Place int `json:"place,omitempty"`
	// Nodes are those that run the job's programs or, if none does, have run them. RunTime is how long the
	// longest of those tasks has run.
	Nodes   []peer.ID     `json:"nodes,omitempty"`
	RunTime time.Duration `json:"run_time_ns,omitempty"`
	// PeakMemory is the largest of the job's ended scripts, and CPUTime their sum; see LogEntry.
	PeakMemory int64         `json:"peak_memory,omitempty"`
	CPUTime    time.Duration `json:"cpu_time_ns,omitempty"`

	// Cause classifies Error or, until the job ends, Waiting. It may be empty, and always is if the
	// coordinator runs an earlier release. ExitStatus goes with protocol.CauseExit.
	Cause      protocol.Cause `json:"cause,omitempty"`
	ExitStatus int            `json:"exit_status,omitempty"`

	// Image is the one in which the job's commands run. Only the status of a single job has it.
	Image ImageName `json:"image,omitzero"`
	// Call is nil unless the job is a durable call from Go. A list has it only with JobQuery.DescribeCalls.
	Call *CallStatus `json:"call,omitempty"`
	// Service is nil unless the job is a service.
	Service *ServiceStatus `json:"service,omitempty"`
	// Schedule is set if the job has a start time ahead, or repeats. The commands of a job that repeats are its runs.
	Schedule protocol.ScheduleState `json:"schedule,omitzero"`
	// Lapses is when a service expires, or the last run of a schedule starts.
	Lapses *time.Time `json:"lapses,omitempty"`

	// Port is the one that the job's scripts are to listen on, and Sessions lists the members that are in
	// them, oldest first. Only the status of a single job that has not ended has them.
	Port     int       `json:"port,omitempty"`
	Sessions []Session `json:"sessions,omitempty"`
	// Ranks is JobSpec.Ranks. Attempts lists the scripts that run on their nodes, in task order. It is set like
	// Sessions, and in an Explanation.
	Ranks    protocol.Ranks `json:"ranks,omitzero"`
	Attempts []Attempt      `json:"attempts,omitempty"`

	// Preparing lists some of what workers are fetching and unpacking for tasks that count as running.
	Preparing []protocol.Preparation `json:"preparing,omitempty"`
	// Progress is the sum of what the running functions have reported; see call.Report.
	Progress protocol.Progress `json:"progress,omitzero"`
	// Silent lists some of the scripts whose nodes have sent no heartbeat lately. Running includes them.
	Silent []JobRun `json:"silent,omitempty"`
	// TakenOver reports that portable nodes run the job even while they reach no stationary one.
	TakenOver bool `json:"taken_over,omitempty"`
	// Preempted counts the runs that gave way to other work, among the job's latest interrupted runs.
	Preempted int `json:"preempted,omitempty"`
	// PreemptedBy is the job to which the latest of those runs gave way, if that is known.
	PreemptedBy protocol.CID `json:"preempted_by,omitempty"`
	// Rivals counts the ended runs that do not count, because another run of their task was preferred.
	Rivals int `json:"rivals,omitempty"`
	// Conflict lists the job's different successes, for as long as none is chosen. Cause is then protocol.CauseConflict.
	Conflict []protocol.Success `json:"conflict,omitempty"`
	// Reopened says why a failure in the job was voided, if one was.
	Reopened string `json:"reopened,omitempty"`
	// ChangedOutcomes takes further queries, so a node leaves it empty and "meshnode job status" adds it; see
	// node.Node.ChangedOutcomes.
	ChangedOutcomes []ChangedOutcome `json:"changed_outcomes,omitempty"`
	// Candidates says why each member does not run a job that waits for a node. It is added like ChangedOutcomes;
	// see node.Node.JobCandidates.
	Candidates []protocol.Candidate `json:"candidates,omitempty"`
}

// IsWithheld reports whether a job counts as failed only because of a conflict, or because a dependency's outcome has
// changed.
func (s *JobStatus) IsWithheld() bool {
	return s.Cause == protocol.CauseConflict || s.Cause == protocol.CauseStale
}

// Peer IDs need custom JSON encoding for two reasons. An empty ID can be encoded but not decoded.
// And encoding/json writes string map keys verbatim, which for a peer ID is binary.

type plainStatus JobStatus

type jsonStatus struct {
	plainStatus
	Workers   map[string]int `json:"workers"`
	Submitter *peer.ID       `json:"submitter,omitempty"`
}

// MarshalJSON encodes s with its peer IDs as strings.
func (s JobStatus) MarshalJSON() ([]byte, error) {
	out := jsonStatus{plainStatus(s), make(map[string]int, len(s.Workers)), optionalID(s.Submitter)}
	if out.Stewards == nil {
		out.Stewards = []peer.ID{}
	}
	if out.Distrusted == nil {
		out.Distrusted = []peer.ID{}
	}
	for id, tasks := range s.Workers {
		out.Workers[id.String()] = tasks
	}
	return json.Marshal(out)
}

// UnmarshalJSON reverses MarshalJSON.
func (s *JobStatus) UnmarshalJSON(b []byte) error {
	var in jsonStatus
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	*s = JobStatus(in.plainStatus)
	if in.Submitter != nil {
		s.Submitter = *in.Submitter
	}
	if len(s.Stewards) == 0 {
		s.Stewards = nil
	}
	if len(s.Distrusted) == 0 {
		s.Distrusted = nil
	}
	if len(in.Workers) > 0 {
		s.Workers = make(map[peer.ID]int, len(in.Workers))
	}
	for text, tasks := range in.Workers {
		id, err := peer.Decode(text)
		if err != nil {
			return fmt.Errorf("decoding a job's workers: %w", err)
		}
		s.Workers[id] = tasks
	}
	return nil
}

// optionalID returns nil for the empty ID, so that JSON omits it.
func optionalID(id peer.ID) *peer.ID {
	if id == "" {
		return nil
	}
	return &id
}

// RemovedJob describes the removal of a job.
type RemovedJob struct {
	Job  protocol.CID `json:"job"`
	Name string       `json:"name"`
	// Unconfirmed counts the members that are offline, did not respond or run an older release. They
	// free their copies when they have returned or been updated.
	Unconfirmed int `json:"unconfirmed"`
}
