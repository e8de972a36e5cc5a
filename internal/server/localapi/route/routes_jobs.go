package route

import (
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// The routes of jobs.
var (
	// Submit takes a job specification. It reports `{"done", "total"}` input bytes stored, and returns
	// the ID in `{"job"}`. With `?attached=true`, the job
	// [may start and be returned before its commit](../manual/mapreduce.md#local-files-and-slow-links).
	Submit = transfer[Submission, SubmitReply]("POST /v1/jobs")
	// Plan takes a job specification. It reports the same progress, and returns the job's plan.
	Plan = transfer[Submission, api.Plan]("POST /v1/plan")
	// Jobs returns all jobs, newest first. With `?limit=N`, it returns only the newest N, and with
	// `&all_open=true` also older open ones. It [filters](job-lists.md) by `name`, `submitter`, `state`, `since` and `retry_of`.
	Jobs = call[JobQuery, []api.JobStatus]("GET /v1/jobs", watched)
	// ListJobs returns `{"jobs", "offline", "silent", "silent_regions"}`: the same list, and the number
	// of members and regions that it does not cover. See [`api.JobList`](../../api/job_list.go) for the other fields.
	ListJobs = call[JobQuery, api.JobList]("GET /v1/regions/jobs")
	// ResolveJob returns the [`api.ResolvedJob`](../../api/job_names.go) that `?job=` [means](job-names.md).
	// `&use=` may be `depend`, `end`, `load` or `enter`. It fails with `unknown_job`, `bad_input`, `no_access` or
	// `unreachable`.
	ResolveJob = call[JobName, api.ResolvedJob]("GET /v1/names/job")
	// JobStatus returns the job.
	JobStatus = call[protocol.CID, api.JobStatus]("GET /v1/jobs/{cid}", watched)
	// Wait reports the job whenever it makes progress, until it ends.
	Wait = watch[protocol.CID, api.JobStatus, api.JobStatus]("GET /v1/jobs/{cid}/wait")
	// Result returns the job's result.
	Result = raw[protocol.CID]("GET /v1/jobs/{cid}/result")
	// Parts returns the CIDs of the files that the result concatenates, in order.
	Parts = call[protocol.CID, []protocol.CID]("GET /v1/jobs/{cid}/parts")
	// ResultParts writes each part of the result to a file in the new local directory `{"path"}`, and
	// returns `{"provisional"}`.
	ResultParts = call[Export, PartsReply]("POST /v1/jobs/{cid}/parts")
	// Logs reports each task run with its standard error.
	Logs = feed[protocol.CID, api.LogEntry, None]("GET /v1/jobs/{cid}/logs")
	// RunningLogs reports each run that is in progress, with its latest lines.
	RunningLogs = feed[protocol.CID, api.LogEntry, None]("GET /v1/jobs/{cid}/logs/running")
	// FollowLogs reports standard error as the tasks write it, and then returns the job.
	FollowLogs = feed[protocol.CID, api.LogPart, api.JobStatus]("GET /v1/jobs/{cid}/logs/follow")
	// Follow reports each task of `?stage=NAME` as it completes, with `result` and `size`, and then
	// returns the job. With `&fetch=false`, the node does not copy the results to itself.
	Follow = feed[Stage, api.TaskDone, api.JobStatus]("GET /v1/jobs/{cid}/done")
	// Record returns the file that the specification named as `record`.
	Record = raw[protocol.CID]("GET /v1/jobs/{cid}/record")
	// RecordKey returns the key of the [classes in a Python job's](python-jobs.md#retrying-or-collecting-from-another-program)
	// items and results, if this node can read the job's variables.
	RecordKey = call[protocol.CID, string]("GET /v1/jobs/{cid}/record-key")
	// Runs reports each [run of a task](json.md#run), ended or not, in task order.
	Runs = feed[protocol.CID, api.JobRun, None]("GET /v1/jobs/{cid}/runs")
	// ChangedOutcomes returns the job's [`changed_outcomes`](json.md#job), which its status leaves out.
	ChangedOutcomes = call[protocol.CID, []api.ChangedOutcome]("GET /v1/jobs/{cid}/changed-outcomes")
	// JobCandidates returns the job's [`candidates`](json.md#job), which its status leaves out.
	JobCandidates = call[protocol.CID, []protocol.Candidate]("GET /v1/jobs/{cid}/candidates")
	// Candidates says [which members can run](resources.md#who-can-run-a-job) a command. `?query=` is an
	// [`api.CandidateQuery`](../../api/candidates.go) in JSON. It returns `{"members", "silent"}`, with
	// `{"peer", "obstacle", "reason"}` for each member.
	Candidates = call[Query, api.Candidates]("GET /v1/candidates", quick)
	// Counters returns the job's counters.
	Counters = call[protocol.CID, []api.Counter]("GET /v1/jobs/{cid}/counters")
	// Failures returns the job's first [failed commands](json.md#activity).
	Failures = call[protocol.CID, []api.CommandFailure]("GET /v1/jobs/{cid}/failures")
	// JobUsage returns the job's [use of processors, memory and GPUs](monitoring.md#use-over-time) over time.
	JobUsage = call[protocol.CID, api.JobUsage]("GET /v1/jobs/{cid}/usage", quick)
	// Explain returns the history of the job, or of `?task=STAGE/INDEX`.
	Explain = call[Task, api.Explanation]("GET /v1/jobs/{cid}/story")
	// Commands reports `{"index", "state", "task", "report", "size"}` for each command of a job of
	// `submit` or `each`. `state` is `unfinished`, `succeeded` or `failed`.
	Commands = feed[protocol.CID, api.CommandStatus, None]("GET /v1/jobs/{cid}/commands")
	// Output reports `{"index", "worker", "run", "offset", "data"}`, the encoded output of running
	// scripts, until the job ends.
	Output = feed[protocol.CID, api.OutputChunk, None]("GET /v1/jobs/{cid}/output")
	// CommandTask returns `{"task", "env", "files", "cores", "script"}` for `?task=STAGE/INDEX`, or for
	// the number of a command.
	CommandTask = call[Task, api.CommandTask]("GET /v1/jobs/{cid}/task")
	// TaskInput returns the encoded command, files and standard input of the same task.
	TaskInput = raw[Task]("GET /v1/jobs/{cid}/task/input")
	// Checkpoint returns an encoded report with the files of the same task's newest checkpoint.
	Checkpoint = raw[Task]("GET /v1/jobs/{cid}/task/checkpoint")
	// LastCheckpoint returns `{"exists", "saved"}` for that checkpoint. The time `saved` is absent if it is unknown.
	LastCheckpoint = call[Task, CheckpointStatus]("GET /v1/jobs/{cid}/task/checkpoint/status")
	// Leftovers returns encoded reports with the files that the job's scripts did not return.
	Leftovers = raw[protocol.CID]("GET /v1/jobs/{cid}/leftovers")
	// Retry takes an [`api.RetrySpec`](../../api/job_commands.go), which may be `{}`, and returns
	// `{"job", "commands", "kept", "replaced", "checkpoints", "resumed"}`.
	Retry = call[RetryRequest, api.Retried]("POST /v1/jobs/{cid}/retry")
	// FindTask reports the job until its script runs, and returns an
	// [`api.RunningTask`](../../api/job_access.go). `?job=` is an ID, a name or `MEMBER/NAME`, and `&task=`
	// selects a task of an array. It fails with `job_ended` or `no_access`.
	FindTask = watch[Script, api.JobStatus, api.RunningTask]("GET /v1/access/task")
	// OpenSSH waits for the same script, and then carries SSH to it, with the protocol `meshnode-ssh/1`.
	OpenSSH = upgrade[Script]("POST /v1/access/ssh", "meshnode-ssh/1")
	// DialPort waits until the same script listens on `&port=`, by default the job's. It then carries one
	// connection, with the protocol `meshnode-port/1`. After `&timeout_ms=`, it fails with `port_closed`.
	// A Unix socket cannot be reset, so a client should send the header `X-Meshnode-Socket: tcp`. If the response
	// repeats that, the client sends one byte with one end of a TCP connection as `SCM_RIGHTS`. The node then
	// closes the Unix socket, carries the data over TCP, and resets that connection if the data is incomplete.
	DialPort = upgrade[Port]("POST /v1/access/port", "meshnode-port/1")
	// Forward balances over the service `?job=`, with the protocol `meshnode-forward/1`. The client sends one
	// byte with a listening socket as `SCM_RIGHTS`, which the node serves until the client leaves. The node
	// sends lines of `{"note"}`, and finally `{"error", "ended"}`.
	Forward = upgrade[Service]("POST /v1/access/forward", "meshnode-forward/1")
	// Detach returns once an attached job no longer reads its local input files. Its commit then begins.
	Detach = action[protocol.CID]("POST /v1/jobs/{cid}/detach")
	// Cancel ends the job without a result.
	Cancel = action[protocol.CID]("POST /v1/jobs/{cid}/cancel")
	// CancelTask cancels the command `?task=STAGE/INDEX`, or the one with that number.
	CancelTask = action[Task]("POST /v1/jobs/{cid}/task/cancel")
	// Stop returns once no further task will start. The job ends when its running tasks do.
	Stop = action[protocol.CID]("POST /v1/jobs/{cid}/stop")
	// TakeOver lets this node run a job that waits for absent nodes. It fails with
	// `job_ended` or `bad_input`.
	TakeOver = action[protocol.CID]("POST /v1/jobs/{cid}/takeover")
	// Choose settles a conflict in favor of the result `?root=`, which is one of the job's [`conflict`](json.md#job). It
	// fails with `not_submitter` or `bad_input`.
	Choose = action[Choice]("POST /v1/jobs/{cid}/choose")
	// RemoveJob deletes a job that has ended, and returns `{"job", "name", "unconfirmed"}` as in
	// `job rm`. It fails with `not_finished` or `not_submitter`.
	RemoveJob = call[protocol.CID, api.RemovedJob]("POST /v1/jobs/{cid}/remove")
)

type (
	// Submission is a job specification.
	Submission struct {
		api.JobSpec
		// Early carries JobSpec.Attached. A node that ignores it commits the job first.
		Early bool `url:"attached" json:"-"`
	}
	// JobName is what a user calls a job, with an api.JobUse.
	JobName struct {
		Job string `url:"job"`
		Use string `url:"use"`
	}
	// Query holds the JSON of a question.
	Query struct {
		JSON string `url:"query"`
	}
	// Stage names a stage of a job.
	Stage struct {
		Job   protocol.CID `url:"cid"`
		Name  string       `url:"stage"`
		Fetch string       `url:"fetch"`
	}
	// Task names a task of a job.
	Task struct {
		Job  protocol.CID `url:"cid"`
		Name string       `url:"task"`
	}
	// Choice names one of a job's results.
	Choice struct {
		Job  protocol.CID `url:"cid"`
		Root protocol.CID `url:"root"`
	}
	// RetryRequest describes a retry of a job. Its paths must be absolute.
	RetryRequest struct {
		Job protocol.CID `url:"cid" json:"-"`
		api.RetrySpec
	}
	// SubmitReply identifies a new job.
	SubmitReply struct {
		Job protocol.CID `json:"job"`
	}
	// PartsReply says whether a result does not have all its copies yet.
	PartsReply struct {
		Provisional bool `json:"provisional"`
	}
)

// check rejects relative local paths. The node validates everything else.
func (q *Submission) check() error {
	paths, content := slices.Clone(q.Files), slices.Clone(q.Content)
	if q.Record != "" {
		content = append(content, q.Record)
	}
	for _, inputs := range append(q.AllInputs(), &content) {
		for _, in := range *inputs {
			if _, err := protocol.ParseCID(in); err != nil && !strings.HasPrefix(in, api.TreePrefix) {
				paths = append(paths, in)
			}
		}
	}
	for _, p := range q.Programs() {
		if p.Path != "" {
			paths = append(paths, p.Path)
		}
	}
	return Absolute(paths...)
}

func (q *RetryRequest) check() error {
	var paths []string
	for _, f := range q.Files {
		paths = append(paths, f.Path)
	}
	if q.Script != nil {
		paths = append(paths, q.Script.Path)
	}
	return Absolute(paths...)
}

// Script names a script to enter, as api.TaskRef does.
type Script struct {
	Job  string `url:"job"`
	Task string `url:"task"`
	Rank int    `url:"rank"`
}

// Service names a service like a Script.
type Service struct {
	Job string `url:"job"`
}

// HeaderJob in a request to a route of /v1/access names the job whose task sends it.
const HeaderJob = "X-Meshnode-Job"

// HeaderSocket in a request to DialPort offers a TCP socket for the data, and in the response accepts it.
const HeaderSocket = "X-Meshnode-Socket"

// ForwardEvent is a line from Forward.
type ForwardEvent struct {
	Note  string `json:"note,omitempty"`
	Error string `json:"error,omitempty"` // why the forward has ended
	Ended bool   `json:"ended,omitempty"` // that is because the service has
}

// Port names a port of a Script, and how long to wait for it. Zero means no limit.
type Port struct {
	Job       string `url:"job"`
	Task      string `url:"task"`
	Port      int    `url:"port"`
	TimeoutMS int    `url:"timeout_ms"`
}

// CheckpointStatus is the reply of LastCheckpoint.
type CheckpointStatus struct {
	Exists bool      `json:"exists"`
	Saved  time.Time `json:"saved,omitzero"`
}
