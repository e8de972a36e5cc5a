package protocol

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// The RPCs for blocks, jobs and nodes.
var (
	HoldCall    = Call[Hold, PlainAnswer]{1, "hold"}
	HeldCall    = Call[Held, HeldAnswer]{2, "held"}
	SubmitCall  = Call[Submit, SubmitAnswer]{3, "submit"}
	CommitCall  = Call[Commit, PlainAnswer]{4, "commit"}
	StatusCall  = Call[JobRef, StatusAnswer]{5, "status"}
	JobsCall    = Call[JobList, JobsAnswer]{6, "jobs"}
	RunsCall    = Call[JobRef, RunsAnswer]{7, "runs"}
	CancelCall  = Call[Cancel, CancelAnswer]{8, "cancel"}
	ExplainCall = Call[Explain, ExplainAnswer]{9, "explain"}
	FindCall    = Call[Find, FindAnswer]{10, "find"}
	LendCall    = Call[Lend, LendAnswer]{11, "lend"}
	SecureCall  = Call[JobRef, PlainAnswer]{45, "secure"}

	CommitSmallCall = Call[CommitSmall, PlainAnswer]{115, "commit small"}
	CompareJobsCall = Call[JobBuckets, JobBucketsAnswer]{116, "compare jobs"}
	HandJobsCall    = Call[HandJobs, PlainAnswer]{117, "hand jobs"}
	ProposeCall     = Call[Proposal, ProposalAnswer]{180, "propose"}
)

// Short summarizes the under-replicated content.
type Short struct {
	Roots   int `cbor:"1,keyasint"`           // under-replicated pinned roots
	Copies  int `cbor:"2,keyasint,omitempty"` // the lowest number of copies among all of it
	Results int `cbor:"3,keyasint,omitempty"` // under-replicated results of ended jobs
	// Segments counts the under-replicated pieces of spread content.
	Segments int `cbor:"4,keyasint,omitempty"`
}

// Hold asks the receiver to fetch complete DAGs from any of the sources and store them. The
// receiver responds when it has them all or has failed. Blocks are stored without their
// descendants, which suits nodes that join results stored elsewhere.
type Hold struct {
	Roots   []CID     `cbor:"1,keyasint"`
	Sources []peer.ID `cbor:"2,keyasint"`
	// The Receipts of one Job accompany the replicas of their results, so that any surviving holder
	// of a block knows what it is.
	Job      CID      `cbor:"3,keyasint,omitempty"`
	Receipts Receipts `cbor:"4,keyasint,omitempty"`
	Blocks   []CID    `cbor:"5,keyasint,omitempty"`
	// Until is the Unix time after which the content may be collected if nothing else retains it.
	// Zero lets the receiver choose. Results are retained as long as their job.
	Until int64 `cbor:"6,keyasint,omitempty"`
	// Sent holds blocks of these DAGs inline, so that they need not be fetched.
	Sent Sent `cbor:"7,keyasint,omitempty"`
	// For is the job that needs the content until then. The job's removal ends the lease early.
	For CID `cbor:"12,keyasint,omitzero"`
	// Background means that no task or reader waits for the copies, so other transfers go first.
	Background bool `cbor:"13,keyasint,omitempty"`
	// Leases marks the content as pieces of spread content, and replaces Until and For.
	Leases []SegmentLease `cbor:"14,keyasint,omitempty"`
	// Class decides how much of the receiver's store the copies may take.
	Class SpaceClass `cbor:"15,keyasint,omitempty"`
}

// Sent holds small blocks that are sent inline with a request, which saves a distant receiver a
// round trip.
type Sent []SentBlock

// SentBlock is an inline block.
type SentBlock struct {
	_    struct{} `cbor:",toarray"`
	CID  CID
	Data []byte
}

// Bounded reports whether the blocks are within the limits on number and size.
func (s Sent) Bounded() bool {
	size := 0
	for _, b := range s {
		size += len(b.Data)
	}
	return len(s) <= MaxRoots && size <= MaxSent && all(s, func(b *SentBlock) bool { return b.CID.Defined() })
}

// Bounded implements Question.
func (h Hold) Bounded() bool {
	if !rootsBounded(h.Roots, h.Blocks) || !peersBounded(h.Sources, MaxSources) {
		return false
	}
	if !h.Sent.Bounded() || len(h.Receipts) > 4*MaxReceiptBatch {
		return false
	}
	return h.Until >= 0 && leasesBounded(h.Leases)
}

// Held asks which of the Roots the receiver stores completely, and which of the Blocks it stores,
// regardless of their descendants. If Job is set, a result of that job counts only if the receiver
// also has its receipt.
type Held struct {
	Roots  []CID `cbor:"1,keyasint"`
	Job    CID   `cbor:"2,keyasint,omitempty"`
	Blocks []CID `cbor:"3,keyasint,omitempty"`
	// Until, For and Leases ask the receiver to retain the stored content, as in Hold.
	Until  int64          `cbor:"4,keyasint,omitempty"`
	For    CID            `cbor:"12,keyasint,omitzero"`
	Leases []SegmentLease `cbor:"14,keyasint,omitempty"`
}

// Bounded implements Question.
func (h Held) Bounded() bool {
	return rootsBounded(h.Roots, h.Blocks) && h.Until >= 0 && leasesBounded(h.Leases)
}

// HeldAnswer is the response to Held.
type HeldAnswer struct {
	Answerer
	Held  []bool `cbor:"2,keyasint,omitempty"`  // one for each root, then one for each block
	Can   *Needs `cbor:"9,keyasint,omitempty"`  // the responder's capabilities
	InUse *Usage `cbor:"37,keyasint,omitempty"` // the reserved part of Can
	// Short summarizes the under-replicated content that the responder is responsible for. It is
	// nil if everything is replicated.
	Short *Short `cbor:"19,keyasint,omitempty"`
	// Space is nil if the responder's release cannot keep segments.
	Space *StoreSpace `cbor:"38,keyasint,omitempty"`
	// AllLabels has the responder's labels, if they do not all fit into Can; see Needs.Fitted.
	AllLabels []string `cbor:"160,keyasint,omitempty"`
}

// SetCapabilities sets Can and AllLabels.
func (a *HeldAnswer) SetCapabilities(has Needs) {
	a.Can = new(has.Fitted())
	if len(has.Labels) > MaxLabels {
		a.AllLabels = has.Labels
	}
}

// Capabilities reverses SetCapabilities. Can must not be nil.
func (a *HeldAnswer) Capabilities() Needs {
	has := *a.Can
	if len(a.AllLabels) > 0 {
		has.Labels = a.AllLabels
	}
	return has
}

// Bounded implements Answer.
func (a HeldAnswer) Bounded() bool {
	if a.Can != nil && !a.Can.Bounded() {
		return false
	}
	if !labelsWithin(a.AllLabels, MaxAllLabels) {
		return false
	}
	if a.InUse != nil && !a.InUse.bounded() {
		return false
	}
	if s := a.Short; s != nil && !noneNegative(s.Roots, s.Copies, s.Results, s.Segments) {
		return false
	}
	return len(a.Held) <= MaxRoots && a.Space.bounded()
}

// Submit hands a job to one of its coordinators, which commits or rejects it.
type Submit struct {
	Manifest []byte `cbor:"1,keyasint"`
	Sent     Sent   `cbor:"2,keyasint,omitempty"` // all of the job's blocks, if they are small
	// InputCopies is the number of copies of the job's stored inputs that the sender has leased, if any.
	InputCopies int `cbor:"3,keyasint,omitempty"`
}

// Bounded implements Question.
func (s Submit) Bounded() bool {
	validCopies := s.InputCopies >= 0 && s.InputCopies <= MaxCopies
	return len(s.Manifest) <= MaxManifest && s.Sent.Bounded() && validCopies
}

// SubmitAnswer reports the replication factor with which the job runs.
type SubmitAnswer struct {
	Answerer
	Copies int `cbor:"4,keyasint,omitempty"`
	// NoCapableNode means that the job was refused because no node can run it. Earlier releases omit it.
	NoCapableNode bool `cbor:"5,keyasint,omitempty"`
	// Unmet then says what the nodes lack. Earlier releases omit it.
	Unmet *Unmet `cbor:"6,keyasint,omitempty"`
	// Pause asks the submitter to wait before it goes on, because the coordinator is behind. Earlier releases omit it.
	Pause time.Duration `cbor:"7,keyasint,omitempty"`
	// AtLimit means that the coordinator has refused the job, because it has MaxOpenJobs or lacks the disk space. Earlier
	// releases omit it.
	AtLimit bool `cbor:"8,keyasint,omitempty"`
}

// Bounded implements Answer.
func (a SubmitAnswer) Bounded() bool {
	return inRange(a.Copies, 0, MaxCopies) && inRange(a.Pause, 0, MaxPatience) && a.Unmet.bounded()
}

// Commit tells a coordinator that the job is about to run. The coordinator stores the manifest and
// the fact, and responds with its boot ID.
type Commit struct {
	Manifest []byte   `cbor:"1,keyasint"`
	Facts    []Signed `cbor:"2,keyasint"`
}

// Bounded implements Question.
func (c Commit) Bounded() bool {
	return len(c.Manifest) <= MaxManifest && len(c.Facts) <= MaxFacts
}

// CommitSmall is like Commit, and also carries all blocks of the job. The receiver flushes them before it responds.
type CommitSmall struct {
	Job   CID      `cbor:"1,keyasint"`
	Sent  Sent     `cbor:"2,keyasint"` // the manifest and its bundle
	Facts []Signed `cbor:"3,keyasint"`
}

// Bounded implements Question.
func (c CommitSmall) Bounded() bool {
	return c.Job.Defined() && c.Sent.Bounded() && len(c.Facts) <= MaxReceiptBatch
}

// JobRef identifies a job. In a request for runs, From is the index of the first run to return.
type JobRef struct {
	Job  CID `cbor:"1,keyasint"`
	From int `cbor:"2,keyasint"`
	// Wide asks for the status known to the receiver's whole region. Nodes in other regions set it.
	// It applies only to StatusCall.
	Wide bool `cbor:"4,keyasint,omitempty"`
	// New restricts a list of runs to the accepted ones that the caller lacks.
	New *NewRuns `cbor:"5,keyasint,omitempty"`
	// Patience is how long the receiver may delay its response while waiting for the job to end. It
	// applies only to StatusCall.
	Patience time.Duration `cbor:"6,keyasint,omitempty"`
	// UntilResult ends that delay as soon as the job has a provisional result.
	UntilResult bool `cbor:"11,keyasint,omitempty"`
	// Ended asks for a comparison of ended jobs instead of a status. It applies only to StatusCall.
	Ended *EndedJobs `cbor:"10,keyasint,omitempty"`
	// Live asks for RunsAnswer.Live too. It applies only to RunsCall.
	Live bool `cbor:"90,keyasint,omitempty"`
}

// Bounded implements Question.
func (j JobRef) Bounded() bool {
	if !j.Job.Defined() || !j.Ended.bounded() {
		return false
	}
	if j.From < 0 || !inRange(j.Patience, 0, MaxPatience) {
		return false
	}
	if j.New == nil {
		return true
	}
	return inRange(j.New.Stage, 0, MaxStages-1) && len(j.New.Have) <= MaxTasks/8
}

// StatusAnswer reports a job's progress. Status is nil if the job is unknown.
type StatusAnswer struct {
	Answerer
	Status   *JobState   `cbor:"5,keyasint,omitempty"`
	Compared *Comparison `cbor:"30,keyasint,omitempty"` // answers JobRef.Ended
}

// Bounded implements Answer.
func (a StatusAnswer) Bounded() bool {
	return (a.Status == nil || a.Status.bounded()) && a.Compared.bounded()
}

// RunsAnswer lists runs of a job's tasks.
type RunsAnswer struct {
	Answerer
	Runs []TaskRun `cbor:"7,keyasint,omitempty"`
	// Busy means that the answering node itself has runs of the job that have not ended.
	Busy bool `cbor:"40,keyasint,omitempty"`
	// Live lists the runs that the answering coordinator knows to be going; see JobRef.Live.
	Live []LiveRun `cbor:"90,keyasint,omitempty"`
}

// Bounded implements Answer.
func (a RunsAnswer) Bounded() bool {
	return len(a.Runs) <= MaxRuns && all(a.Runs, (*TaskRun).bounded) && liveRunsBounded(a.Live)
}

// NewRuns asks for the accepted run of each task of a stage that is not in Have.
type NewRuns struct {
	Stage int    `cbor:"1,keyasint"`
	Have  []byte `cbor:"2,keyasint,omitempty"` // a bit for each task of the stage
}

// Find asks which members of the receiver's region store complete DAGs.
type Find struct {
	Roots []CID `cbor:"1,keyasint"`
}

// Bounded implements Question.
func (f Find) Bounded() bool {
	return len(f.Roots) > 0 && len(f.Roots) <= MaxFind && allDefined(f.Roots)
}

// FindAnswer lists some holders of each root.
type FindAnswer struct {
	Answerer
	Found []Holders `cbor:"13,keyasint,omitempty"`
}

// Bounded implements Answer.
func (a FindAnswer) Bounded() bool {
	return len(a.Found) <= MaxFind && all(a.Found, (*Holders).bounded)
}

// Holders lists some nodes that store a complete DAG. If no node does, Alone is set and the nodes
// store only its root block.
type Holders struct {
	Peers []peer.ID `cbor:"1,keyasint"`
	Alone bool      `cbor:"2,keyasint,omitempty"`
}

// Lend asks for members of the receiver's region that have capacity for tasks of a job in the
// caller's region.
type Lend struct {
	Needs Needs `cbor:"1,keyasint"` // of the tasks
	Slots int   `cbor:"2,keyasint"` // the number of slots wanted
	// Busy also asks for members that are full, in whose queues the tasks then wait. Earlier releases ignore it.
	Busy bool `cbor:"3,keyasint,omitempty"`
	// Except lists members that the caller has already borrowed. Earlier releases ignore it.
	Except []peer.ID `cbor:"4,keyasint,omitempty"`
}

// Bounded implements Question.
func (l Lend) Bounded() bool {
	areSlotsBounded := l.Slots > 0 && l.Slots <= MaxTasks
	return areSlotsBounded && l.Needs.Bounded() && peersBounded(l.Except, MaxRegionMembers)
}

// LendAnswer is the response to Lend.
type LendAnswer struct {
	Answerer
	Lent []Lent `cbor:"14,keyasint,omitempty"`
}

// Bounded implements Answer.
func (a LendAnswer) Bounded() bool { return len(a.Lent) <= MaxLent && all(a.Lent, (*Lent).bounded) }

// Lent describes a node that can run the tasks. Like gossip, it is only a hint.
type Lent struct {
	Peer  peer.ID `cbor:"1,keyasint"`
	Boot  uint64  `cbor:"2,keyasint"`
	Slots int     `cbor:"3,keyasint"`
	Load  int     `cbor:"4,keyasint"`
	Has   Needs   `cbor:"5,keyasint"`
}

func (l *Lent) bounded() bool {
	if l.Peer == "" || !l.Has.Bounded() {
		return false
	}
	return inRange(l.Slots, 0, MaxCores) && l.Load >= 0
}

// JobList asks for the jobs that the receiver knows, newest first.
type JobList struct {
	// Changes asks instead for the jobs that have changed since a cursor; see JobChanges.
	Changes *ChangeCursor `cbor:"40,keyasint,omitempty"`

	Limit int  `cbor:"1,keyasint"`
	Wide  bool `cbor:"2,keyasint,omitempty"` // list the jobs of the receiver's whole region
	From  int  `cbor:"3,keyasint,omitempty"` // skip this many of the newest jobs, for paging
	// Idle selects only the jobs that the receiver coordinates and that have no running task.
	// Releases that predate this field return all jobs.
	Idle bool `cbor:"4,keyasint,omitempty"`
	// Filter applies before the limit. After replaces From: the page starts with the next older job. A node that
	// knows these fields sets JobsAnswer.Filtered.
	Filter *JobFilter `cbor:"5,keyasint,omitempty"`
	After  *JobCursor `cbor:"6,keyasint,omitempty"`
}

// Selection returns the filter, or one that selects all jobs if the request has no filter.
func (l JobList) Selection() *JobFilter {
	if l.Filter == nil {
		return &JobFilter{}
	}
	return l.Filter
}

// Bounded implements Question.
func (l JobList) Bounded() bool { return noneNegative(l.Limit, l.From) && l.Selection().bounded() }

// JobsAnswer is one page of jobs.
type JobsAnswer struct {
	Answerer
	Changes *JobChanges `cbor:"40,keyasint,omitempty"`

	Jobs []JobState `cbor:"6,keyasint,omitempty"`
	More int        `cbor:"17,keyasint,omitempty"` // the number of older jobs not listed
	// Filtered means that the node has applied JobList.Filter and JobList.After.
	Filtered bool `cbor:"110,keyasint,omitempty"`
	// MissingBefore is api.JobList.MissingBefore, in an answer for a whole region.
	MissingBefore time.Time `cbor:"111,keyasint,omitzero"`
}

// Bounded implements Answer.
func (a JobsAnswer) Bounded() bool {
	return a.More >= 0 && len(a.Jobs) <= MaxJobsListed && all(a.Jobs, (*JobState).bounded)
}

// Cancel asks the receiver to keep and spread a signed fact that cancels, stops or removes a job, or chooses its result.
type Cancel struct {
	Job  CID    `cbor:"1,keyasint"`
	Fact Signed `cbor:"2,keyasint"`
}

// Bounded implements Question.
func (c Cancel) Bounded() bool { return c.Job.Defined() }

// CancelAnswer says whether the receiver knows the job.
type CancelAnswer struct {
	Answerer
	Known bool `cbor:"8,keyasint,omitempty"`
}

// Bounded implements Answer.
func (CancelAnswer) Bounded() bool { return true }
