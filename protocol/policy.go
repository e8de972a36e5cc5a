package protocol

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Strategy determines which of the eligible nodes gets a task.
type Strategy string

const (
	// ByLoad offers to the least loaded nodes and those that store the input, and awards by
	// predicted finish time. It is the default.
	ByLoad Strategy = "load"
	// AtRandom offers to random nodes and awards to a random one with capacity.
	AtRandom Strategy = "random"
	// ByResource awards to the node with the most free cores and memory.
	ByResource Strategy = "resource"
	// ByLocality offers first to the nodes that store the input, and awards to the one that lacks
	// the fewest bytes.
	ByLocality Strategy = "locality"
)

var strategies = []Strategy{ByLoad, AtRandom, ByResource, ByLocality}

// Strategies lists the assignment strategies, the default first.
func Strategies() []Strategy { return slices.Clone(strategies) }

// Queue determines the order in which a worker runs its queued tasks.
type Queue string

const (
	// FirstCome runs tasks in order of arrival. It is the default for a job without a priority.
	FirstCome Queue = "fcfs"
	// ShortestFirst favors tasks that are expected to be short.
	ShortestFirst Queue = "sjf"
	// ByPriority starts a task before all tasks of a lower priority.
	ByPriority Queue = "priority"
)

var queues = []Queue{FirstCome, ShortestFirst, ByPriority}

// Queues lists the queue policies, the default first.
func Queues() []Queue { return slices.Clone(queues) }

func (q Queue) known() bool { return q == "" || slices.Contains(queues, q) }

// Policy controls how a job's tasks are assigned and queued. The zero value of a field selects its
// default.
type Policy struct {
	Strategy Strategy `cbor:"strategy,omitempty" json:"strategy"`
	Queue    Queue    `cbor:"queue,omitempty" json:"queue"`
	// Priority puts a job ahead of all jobs with a lower one. Unless the job is a script, it counts only with the queue
	// ByPriority, which it makes the default. If a function submits a job with neither a Priority nor a Queue, the job
	// gets the function's priority.
	Priority int `cbor:"priority,omitempty" json:"priority"`
	// Retries is the number of runs of one task that may fail because of their hosts before the job
	// fails. The default is DefaultRetries.
	Retries int `cbor:"retries,omitempty" json:"retries"`
	// Tries is how often a task is run while its program fails, with a growing delay; see RetryDelay. By default a
	// shell command runs once, and any other program until two nodes have seen the same failure.
	Tries int `cbor:"tries,omitempty" json:"tries,omitempty"`
	// Backoff replaces RetryDelay.
	Backoff Backoff `cbor:"backoff,omitzero" json:"backoff,omitzero"`
	// Script marks the shell commands of "meshnode submit", which may run for a long time. Each has a
	// checkpoint, its log includes its standard output, and it is not restarted on a brief silence.
	Script bool `cbor:"script,omitempty" json:"script,omitempty"`
	// TimeLimit is the longest that one script takes its slots, or 0 if there is no limit. A worker relies on it
	// to start the script ahead of larger ones, but the script's own timeout enforces it.
	TimeLimit time.Duration `cbor:"time_limit,omitempty" json:"time_limit_ns,omitempty"`
	// Preemptible makes the job's scripts use only room that no other job can use. They are stopped, as in a
	// pause, when that lets other work start.
	Preemptible bool `cbor:"preemptible,omitempty" json:"preemptible,omitempty"`
	// AtOnce limits the job's concurrent program tasks across the mesh, and Delay is the time that
	// a coordinator waits between two assignments. Zero means no limit. Both are hints, and may be
	// exceeded briefly while two coordinators are active.
	AtOnce int           `cbor:"at_once,omitempty" json:"at_once,omitempty"`
	Delay  time.Duration `cbor:"delay,omitempty" json:"delay_ns,omitempty"`
	// JobSlots declares that the job's shell commands contain the number of their job slot. No two
	// such commands on a node have the same number at once, and none has a number above AtOnce.
	JobSlots bool `cbor:"job_slots,omitempty" json:"job_slots,omitempty"`
	// Once declares that the job's programs have side effects. Each task that runs a program starts
	// at most once, on the node of Manifest.Chosen that is assigned to it. If that node is lost, so
	// is the task.
	Once bool `cbor:"once,omitempty" json:"once,omitempty"`
	// KeepGoing makes a task that reads inputs produce no output if its program fails, instead of
	// failing the job. The run's Outcome is then Skipped, and its log gives the reason after
	// SkippedMark.
	KeepGoing bool `cbor:"keep_going,omitempty" json:"keep_going,omitempty"`
	// Memo reuses results that earlier jobs computed from the same inputs and programs, if they are
	// still stored, and memoizes this job's results. It is for programs whose output depends on
	// nothing else (see Strict), so they are not told their job or task. See Outcome.Reused.
	Memo bool `cbor:"memo,omitempty" json:"memo,omitempty"`
	// Speculate allows backup runs of slow shell commands ("meshnode each"), which have none by
	// default. Other programs may always have backup runs, unless Once or NoBackups is set.
	Speculate bool `cbor:"speculate,omitempty" json:"speculate,omitempty"`
	// NoBackups rules out backup runs of all programs, for a job whose tasks may have side effects.
	NoBackups bool `cbor:"no_backups,omitempty" json:"no_backups,omitempty"`
	// WaitForNode accepts the job even if the only known nodes that can run it are offline or
	// paused. The job then waits for one of them. It has no effect together with Once.
	WaitForNode bool `cbor:"wait_for_node,omitempty" json:"wait_for_node,omitempty"`
	// Verify is the number of different nodes that must agree on each task's result before it
	// counts, from 2 to MaxVerify. With zero, one node suffices. It requires the mode Strict.
	Verify int `cbor:"verify,omitempty" json:"verify,omitempty"`
	// SpotCheck is the share of the job's tasks, from 0 to 1, that a second node must confirm before
	// the job's result counts. The tasks are chosen at random after all results have been signed. It
	// requires the mode Strict.
	SpotCheck float64 `cbor:"spot_check,omitempty" json:"spot_check,omitempty"`
}

// MaxVerify limits Policy.Verify. A disputed task may need twice as many votes and one more, and
// they must fit in the ledger.
const MaxVerify = 5

// Verifies reports whether tasks are run more than once to compare their results.
func (p Policy) Verifies() bool { return p.Verify != 0 || p.SpotCheck != 0 }

// Quorum returns the number of different nodes that must agree on a task that is verified. It is 1
// if the policy verifies nothing.
func (p Policy) Quorum() int {
	if p.SpotCheck > 0 {
		return 2
	}
	return max(1, p.Verify)
}

// SkippedMark starts the log line that explains why a task produced no output.
const SkippedMark = "meshnode: gave nothing: "

// WithDefaults returns the policy with its defaults filled in.
func (p Policy) WithDefaults() Policy {
	p.Strategy = cmp.Or(p.Strategy, ByLoad)
	if p.Priority != 0 {
		p.Queue = cmp.Or(p.Queue, ByPriority)
	}
	p.Queue = cmp.Or(p.Queue, FirstCome)
	p.Retries = cmp.Or(p.Retries, DefaultRetries)
	return p
}

// DefaultRetries is the default value of Policy.Retries.
const DefaultRetries = 4

func (p Policy) check() error {
	switch {
	case p.Strategy != "" && !slices.Contains(strategies, p.Strategy):
		return fmt.Errorf("unknown strategy %q", p.Strategy)
	case !p.Queue.known():
		return fmt.Errorf("unknown queue policy %q", p.Queue)
	case p.Priority < -MaxPriority || p.Priority > MaxPriority:
		return fmt.Errorf("priority %d, %d to %d", p.Priority, -MaxPriority, MaxPriority)
	case !inRange(p.AtOnce, 0, MaxTasks) || !inRange(p.Delay, 0, MaxEstimate):
		return fmt.Errorf("%d tasks at once, %v between them", p.AtOnce, p.Delay)
	case p.TimeLimit < 0 || p.TimeLimit > MaxLife:
		return fmt.Errorf("a time limit of %v, at most %v", p.TimeLimit, MaxLife)
	case !p.Backoff.valid():
		return fmt.Errorf("a backoff from %v to %v", p.Backoff.First, p.Backoff.Max)
	case p.Memo && p.Once:
		return errors.New("results of tasks with side effects cannot be reused")
	case p.Retries < 0 || p.Retries > MaxRetries:
		return fmt.Errorf("%d retries, at most %d", p.Retries, MaxRetries)
	}
	return p.CheckVerification()
}

// CheckVerification returns an error if Verify or SpotCheck is out of range, or conflicts with
// another field.
func (p Policy) CheckVerification() error {
	switch {
	case !p.Verifies():
	case p.Verify != 0 && (p.Verify < 2 || p.Verify > MaxVerify):
		return fmt.Errorf("--verify must be from 2 to %d, not %d", MaxVerify, p.Verify)
	case !(p.SpotCheck >= 0 && p.SpotCheck <= 1): // also rejects NaN
		return errors.New("--spot-check must be a share of at most 100%")
	case p.Verify != 0 && p.SpotCheck != 0:
		return errors.New("--verify and --spot-check cannot be combined, because --verify already checks every task")
	case p.Once:
		return errors.New("--verify and --spot-check run tasks again, so they cannot be combined with --once")
	case p.Memo:
		return errors.New("--verify and --spot-check cannot be combined with --memo, because a memoized result is the word of one node")
	}
	return nil
}

// CheckEnv returns an error unless env can be Manifest.Env.
func CheckEnv(env []string) error {
	size := 0
	names := map[string]bool{}
	for _, e := range env {
		name, _, ok := strings.Cut(e, "=")
		if !ok || name == "" || strings.ContainsRune(e, 0) {
			return fmt.Errorf("an environment variable %.64q is not NAME=VALUE", e)
		}
		if names[name] {
			return fmt.Errorf("two environment variables %.64q", name)
		}
		names[name], size = true, size+len(e)
	}
	if len(env) > MaxEnv || size > MaxEnvBytes {
		return fmt.Errorf("%d environment variables of %d bytes, at most %d of %d", len(env), size, MaxEnv, MaxEnvBytes)
	}
	return nil
}
