package node

import "github.com/meshnode/meshnode/api"

// Types of jobs.
type (
	// JobSpec describes a job to submit. See [api.JobSpec].
	JobSpec = api.JobSpec
	// StageSpec describes one stage of a job. See [api.StageSpec].
	StageSpec = api.StageSpec
	// Piece is a byte range of an input: its offset and its length. See [api.Piece].
	Piece = api.Piece
	// ProgramSpec describes a program as the user specifies it. See [api.ProgramSpec].
	ProgramSpec = api.ProgramSpec
	// Args holds the bytes that are passed to a program. See [api.Args].
	Args = api.Args
	// Image describes a container image whose layers are stored in the mesh. See [api.Image].
	Image = api.Image
	// ImageName identifies an image. See [api.ImageName].
	ImageName = api.ImageName
	// ImagePlatform is the variant of an image for one architecture. See [api.ImagePlatform].
	ImagePlatform = api.ImagePlatform
	// ImageLayer is a stored layer of an image. See [api.ImageLayer].
	ImageLayer = api.ImageLayer

	// Plan describes the job that a spec would create. See [api.Plan].
	Plan = api.Plan
	// PlannedStage is a stage in a Plan. See [api.PlannedStage].
	PlannedStage = api.PlannedStage
	// PlannedInput is an input in a Plan. See [api.PlannedInput].
	PlannedInput = api.PlannedInput
	// Holding is the part of a job's inputs that one node holds. See [api.Holding].
	Holding = api.Holding

	// JobStatus reports the progress of a job. See [api.JobStatus].
	JobStatus = api.JobStatus
	// TaskDone is a finished task and its result. See [api.TaskDone].
	TaskDone = api.TaskDone
	// JobRun describes one run of a task. See [api.JobRun].
	JobRun = api.JobRun
	// ChangedOutcome links a job to an earlier one whose failure is void. See [api.ChangedOutcome].
	ChangedOutcome = api.ChangedOutcome
	// CandidateQuery asks which members can run a command. See [api.CandidateQuery].
	CandidateQuery = api.CandidateQuery
	// Candidates answers a CandidateQuery. See [api.Candidates].
	Candidates = api.Candidates
	// PeerCandidate is that answer for one member. See [api.PeerCandidate].
	PeerCandidate = api.PeerCandidate
	// RemovedJob describes the removal of a job. See [api.RemovedJob].
	RemovedJob = api.RemovedJob
	// Counter is a number that the programs of a job have added to. See [api.Counter].
	Counter = api.Counter
	// LogEntry is the log of one run of a task. See [api.LogEntry].
	LogEntry = api.LogEntry
	// LogPart is a chunk of the live log of one run of a task. See [api.LogPart].
	LogPart = api.LogPart

	// Explanation is the history and the current state of a job or a task. See [api.Explanation].
	Explanation = api.Explanation
	// Timing estimates where the time of a job went. See [api.Timing].
	Timing = api.Timing
	// StageShare is the progress of a stage. See [api.StageShare].
	StageShare = api.StageShare
	// WorkerShare is the work that one node did for a job. See [api.WorkerShare].
	WorkerShare = api.WorkerShare
	// RunShare is one run of a task. See [api.RunShare].
	RunShare = api.RunShare
	// StoryEvent is an event in a job's history. See [api.StoryEvent].
	StoryEvent = api.StoryEvent
	// NowState is the current state of a task or a job. See [api.NowState].
	NowState = api.NowState
)

// Errors of operations on jobs.
var (
	// ErrUnknownJob reports that no reachable live member knows the job.
	ErrUnknownJob = api.ErrUnknownJob
	// ErrNotSubmitter reports that this node may not act for the job's owner, and lacks the admin role.
	ErrNotSubmitter = api.ErrNotSubmitter
	// ErrUnknownTask reports that the job has no such task.
	ErrUnknownTask = api.ErrUnknownTask
	// ErrNotFinished reports that the job has no result yet.
	ErrNotFinished = api.ErrNotFinished
	// ErrJobFailed reports that the job ended without a result.
	ErrJobFailed = api.ErrJobFailed
	// ErrEnded reports that the job has ended and can no longer be changed.
	ErrEnded = api.ErrEnded
	// ErrNoCapableNode reports that no live node can run one of the job's programs.
	ErrNoCapableNode = api.ErrNoCapableNode
	// ErrOldMembers reports that a job uses a feature that all storing members must know, and some do not.
	ErrOldMembers = api.ErrOldMembers
)
