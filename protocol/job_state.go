package protocol

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// State is the stage of a job's life cycle.
type State string

const (
	StatePending     State = "pending"     // accepted, nothing has run yet
	StateRunning     State = "running"     // tasks are being run
	StateProvisional State = "provisional" // the result is known but does not have enough copies yet
	StateFinal       State = "final"       // succeeded, and the result is replicated
	StateFailed      State = "failed"      // ended without a result
	StateCancelled   State = "cancelled"   // ended at a user's request
)

// Ended reports whether s is a terminal state.
func (s State) Ended() bool {
	return s == StateFinal || s == StateFailed || s == StateCancelled
}

// JobState is one node's view of a job.
type JobState struct {
	Job        CID             `cbor:"1,keyasint"`
	Name       string          `cbor:"2,keyasint"`
	State      State           `cbor:"3,keyasint"`
	Total      int             `cbor:"4,keyasint"`
	Done       int             `cbor:"5,keyasint"`
	Running    int             `cbor:"6,keyasint"`
	Queued     int             `cbor:"7,keyasint"`
	Executions int             `cbor:"8,keyasint"` // finished task runs, including repeats
	Root       CID             `cbor:"9,keyasint"`
	Stewards   []peer.ID       `cbor:"10,keyasint"` // in rank order
	Workers    map[peer.ID]int `cbor:"11,keyasint"` // tasks done
	Started    time.Time       `cbor:"12,keyasint"`
	Finished   time.Time       `cbor:"13,keyasint"` // zero until the job has ended
	Error      string          `cbor:"14,keyasint"`
	Submitter  peer.ID         `cbor:"15,keyasint,omitempty"`
	Bytes      int64           `cbor:"16,keyasint"` // of all inputs
	BytesDone  int64           `cbor:"17,keyasint"` // estimate of the first stage's input bytes processed
	Parts      int             `cbor:"18,keyasint"` // number of files that Root concatenates
	Waiting    string          `cbor:"19,keyasint"` // why no task is running, if none is
	Copies     int             `cbor:"20,keyasint"` // replication factor in effect
	Policy     Policy          `cbor:"21,keyasint"`
	Ambiguous  bool            `cbor:"23,keyasint"`           // a task had different results
	Distrusted []peer.ID       `cbor:"24,keyasint,omitempty"` // outvoted workers, whose results this job ignores
	RunUntil   time.Time       `cbor:"25,keyasint"`
	Wanted     int             `cbor:"26,keyasint"` // replication factor in the manifest
	Mode       Mode            `cbor:"27,keyasint"`
	Require    Require         `cbor:"28,keyasint"`           // omitted in job listings
	Region     string          `cbor:"29,keyasint"`           // region whose members coordinate the job
	Errands    bool            `cbor:"30,keyasint,omitempty"` // the results are command reports (see internal/core/task/shellcmd)
	Unwell     int             `cbor:"31,keyasint,omitempty"` // failed commands of such a job
	RetryOf    CID             `cbor:"42,keyasint,omitzero"`  // see Manifest.RetryOf
	// CommandsDone counts the commands of such a job that have ended, including failed ones.
	CommandsDone int `cbor:"32,keyasint,omitempty"`
	// FailedRuns counts the failed runs in the job's ledger. Earlier releases omit it.
	FailedRuns int `cbor:"171,keyasint,omitempty"`
	// Items is Manifest.Items, and ItemsDone counts those of finished tasks. Unwell counts the failed.
	Items     int `cbor:"50,keyasint,omitempty"`
	ItemsDone int `cbor:"51,keyasint,omitempty"`
	// Removal is the job's Removed fact, if it has one. It is signed, so that any node can act on it.
	Removal *Signed `cbor:"60,keyasint,omitempty"`
	// Early is Manifest.Early, until the submitter hands the job over to the ranked coordinators.
	// Uncommitted means that such a job is open, and depends on its submitter.
	Early       bool `cbor:"61,keyasint,omitempty"`
	Uncommitted bool `cbor:"62,keyasint,omitempty"`
	// CommitError says why the last attempt to commit such a job failed. Only its submitter knows it.
	CommitError string `cbor:"63,keyasint,omitempty"`
	// Place is the job's best place on the waitlist of any node, from 1, or 0 if it is on none.
	Place int `cbor:"64,keyasint,omitempty"`
	// Nodes are some of those that run its programs or, if none does, have run them. RunTime is how long
	// the longest of those tasks has run.
	Nodes   []peer.ID     `cbor:"65,keyasint,omitempty"`
	RunTime time.Duration `cbor:"66,keyasint,omitempty"`
	// PeakMemory is the largest of its ended scripts, and CPUTime their sum.
	PeakMemory int64         `cbor:"67,keyasint,omitempty"`
	CPUTime    time.Duration `cbor:"68,keyasint,omitempty"`
	// Freed is that of the job's Failed fact.
	Freed bool `cbor:"69,keyasint,omitempty"`
	// Cause classifies Error or, until the job ends, Waiting. ExitStatus goes with CauseExit.
	Cause      Cause `cbor:"70,keyasint,omitempty"`
	ExitStatus int   `cbor:"71,keyasint,omitempty"`
	// Service is nil unless the job is a service.
	Service *ServiceState `cbor:"72,keyasint,omitempty"`
	// Ranks is Manifest.Ranks.
	Ranks Ranks `cbor:"79,keyasint,omitzero"`

	Schedule ScheduleState `cbor:"80,keyasint,omitzero"`
	// Lapses is when a service expires, or the last run of a schedule starts.
	Lapses time.Time `cbor:"81,keyasint,omitzero"`

	// Epoch is the job's epoch, and Reopened says why that began. Voidable means that the job has ended in a way
	// that a later epoch voids; see Fact.Voidable.
	Epoch    int    `cbor:"90,keyasint,omitempty"`
	Reopened string `cbor:"91,keyasint,omitempty"`
	Voidable bool   `cbor:"92,keyasint,omitempty"`
	// Silent lists some runs whose nodes the active coordinator has not heard from lately.
	Silent []LiveRun `cbor:"93,keyasint,omitempty"`
	// Rivals counts the finished or superseded runs that do not count, because another run of their task does.
	Rivals int `cbor:"94,keyasint,omitempty"`
	// TakenOver means that portable nodes run the job although they reach no stationary one; see Custody.
	TakenOver bool `cbor:"95,keyasint,omitempty"`

	// Preparing lists some of what the job's workers are fetching and unpacking.
	Preparing []Preparation `cbor:"100,keyasint,omitempty"`
	// Preempted counts the runs that gave way to other work, among the interrupted runs that the ledger keeps.
	Preempted int `cbor:"130,keyasint,omitempty"`
	// PreemptedBy is the job to which the latest of those runs gave way, if that is known.
	PreemptedBy CID `cbor:"160,keyasint,omitzero"`
	// Progress is the sum of what the running tasks have reported.
	Progress Progress `cbor:"170,keyasint,omitzero"`

	// Output is that of the success that counts, if its Final fact has one.
	Output  Fingerprint `cbor:"180,keyasint,omitempty"`
	Contest Contest     `cbor:"181,keyasint,omitzero"`
	// Basis lists what the coordinators of a script knew of its dependencies. A job appears twice if they differed.
	Basis []Basis `cbor:"182,keyasint,omitempty"`
}

// LiveRun is a run that has not ended, as far as a coordinator knows.
type LiveRun struct {
	Task   Key           `cbor:"1,keyasint"`
	Worker peer.ID       `cbor:"2,keyasint"`
	Took   time.Duration `cbor:"3,keyasint"` // since the coordinator first heard of it
	// SilentSince is the time of the worker's last heartbeat, or zero if that was recent.
	SilentSince time.Time `cbor:"4,keyasint,omitzero"`
	// RepeatAt is when the task of a silent run is offered again, or zero if it will not be.
	RepeatAt time.Time `cbor:"5,keyasint,omitzero"`
}

func liveRunsBounded(runs []LiveRun) bool {
	return len(runs) <= MaxRuns && all(runs, func(r *LiveRun) bool {
		return r.Task.valid() && r.Worker != "" && r.Took >= 0 && timeBounded(r.SilentSince) && timeBounded(r.RepeatAt)
	})
}

// TaskRun describes one run of a task, for the job's log.
type TaskRun struct {
	Task   Key           `cbor:"1,keyasint"`
	Stage  string        `cbor:"2,keyasint"`
	Worker peer.ID       `cbor:"3,keyasint"`
	Took   time.Duration `cbor:"4,keyasint"`
	Failed string        `cbor:"5,keyasint"` // why the run failed, if it did
	Log    CID           `cbor:"6,keyasint"`
	Tail   []byte        `cbor:"7,keyasint"`

	Result   CID       `cbor:"8,keyasint"` // the zero CID if it failed
	Size     int64     `cbor:"9,keyasint,omitempty"`
	Counters []Counter `cbor:"10,keyasint,omitempty"`
	Counts   bool      `cbor:"11,keyasint,omitempty"` // this is the first run that produced the accepted result

	Item *FailedItem `cbor:"12,keyasint,omitempty"` // see Failure.Item; coordinators of earlier releases omit it
	// Unavailable means that the failure has the code [Unavailable]. Those coordinators omit it too.
	Unavailable bool   `cbor:"13,keyasint,omitempty"`
	Interrupted string `cbor:"14,keyasint,omitempty"` // why the worker stopped the run, which then has no result
	Stopped     CID    `cbor:"15,keyasint,omitzero"`  // see Interruption.Report
	Withdrawn   bool   `cbor:"80,keyasint,omitempty"` // the failure has the code [Withdrawn]
	// Superseded means that the run was stopped in favor of another one. Left then takes the place of Stopped.
	Superseded bool `cbor:"90,keyasint,omitempty"`
	Left       CID  `cbor:"91,keyasint,omitzero"`
	// Why is that of the Failure. Blameless means that the failure was not the program's, and is no attempt.
	Why       string `cbor:"171,keyasint,omitempty"`
	Blameless bool   `cbor:"172,keyasint,omitempty"`
}
