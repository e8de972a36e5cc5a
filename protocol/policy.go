package protocol

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Strategy says to which of the nodes that can run a task it is given.
type Strategy string

const (
	// ByLoad asks the least loaded nodes and those that hold the input, and
	// awards by predicted finish. It is the default.
	ByLoad Strategy = "load"
	// AtRandom asks random nodes and awards to a random one that has room.
	AtRandom Strategy = "random"
	// ByResource awards to who has most cores and memory free.
	ByResource Strategy = "resource"
	// ByLocality asks those that hold the input first, and awards to who lacks
	// the fewest bytes.
	ByLocality Strategy = "locality"
)

// Strategies are all of them.
var strategies = []Strategy{ByLoad, AtRandom, ByResource, ByLocality}

// Strategies lists the assignment strategies, the default first.
func Strategies() []Strategy { return slices.Clone(strategies) }

// Queue says in which order a worker serves the tasks that wait there.
type Queue string

const (
	// FirstCome serves in the order of arrival. It is the default.
	FirstCome Queue = "fcfs"
	// ShortestFirst lets tasks that are expected to be short go before.
	ShortestFirst Queue = "sjf"
	// ByPriority lets tasks of higher priority go before.
	ByPriority Queue = "priority"
)

var queues = []Queue{FirstCome, ShortestFirst, ByPriority}

// Queues lists the queue policies, the default first.
func Queues() []Queue { return slices.Clone(queues) }

func (q Queue) known() bool { return q == "" || slices.Contains(queues, q) }

// Policy is how a job's tasks are given to nodes and served there. The zero
// value of a field means its default.
type Policy struct {
	Strategy Strategy `cbor:"strategy,omitempty" json:"strategy"`
	Queue    Queue    `cbor:"queue,omitempty" json:"queue"`
	Priority int      `cbor:"priority,omitempty" json:"priority"`
	// Retries is how many runs of one task may fail for reasons of their hosts
	// before the job does; 4.
	Retries int `cbor:"retries,omitempty" json:"retries"`
	// AtOnce is how many tasks of the job's programs run at once, in the whole
	// mesh, and Delay how long a steward waits between two that it gives away. 0 is
	// no bound. Both are hints: a moment of two stewards exceeds them.
	AtOnce int           `cbor:"at_once,omitempty" json:"at_once,omitempty"`
	Delay  time.Duration `cbor:"delay,omitempty" json:"delay_ns,omitempty"`
	// Once says that the job's programs have effects outside: a task that runs
	// some begins at most once, on the one of Manifest.Chosen that is drawn for it.
	// When that is lost, so is the task.
	Once bool `cbor:"once,omitempty" json:"once,omitempty"`
	// KeepGoing has a task that reads inputs give nothing when its program fails over
	// them, instead of failing the job. SkippedTasks counts them, and the log
	// of each says why, behind SkippedMark.
	KeepGoing bool `cbor:"keep_going,omitempty" json:"keep_going,omitempty"`
	// Memo has tasks give what an earlier job computed from the same with the same
	// programs, if that is still held, and remembers what this job computes. It is for
	// programs whose output depends on nothing else (see Strict). They are not told which
	// job and task they run for. ReusedTasks counts what was reused.
	Memo bool `cbor:"memo,omitempty" json:"memo,omitempty"`
	// Speculate allows backup runs of slow shell commands ("meshnode each"), which have none by
	// default. Other programs may always have backup runs, unless Once is set.
	Speculate bool `cbor:"speculate,omitempty" json:"speculate,omitempty"`
}

// ReusedTasks is the counter of tasks that gave what an earlier job had computed.
func ReusedTasks() Counter { return Counter{Group: "meshnode", Name: "reused tasks", N: 1} }

// IsReused reports whether a run with these counters gave what an earlier job had computed.
func IsReused(counters []Counter) bool {
	return slices.Contains(counters, ReusedTasks())
}

// SkippedMark begins the line of a task's log that says why it gave nothing.
const SkippedMark = "meshnode: gave nothing: "

// SkippedTasks is the counter of tasks that gave nothing since their program failed.
func SkippedTasks() Counter { return Counter{Group: "meshnode", Name: "failed tasks", N: 1} }

// FailedCommands is the counter of commands of meshnode each that failed: their tasks did
// not, since how a command ended is a part of what it gives.
func FailedCommands(n int) Counter {
	return Counter{Group: "meshnode", Name: "failed commands", N: int64(n)}
}

// CountedFailed is how many of them a run has counted.
func CountedFailed(counters []Counter) int { return int(counted(counters, FailedCommands(0))) }

// BytesRead is the counter of what a task has read.
func BytesRead(n int64) Counter { return Counter{Group: "meshnode", Name: "bytes read", N: n} }

// CountedRead is how many of them a run has counted.
func CountedRead(counters []Counter) int64 { return counted(counters, BytesRead(0)) }

// counted is the value of the counter with the group and name of like, or 0.
func counted(counters []Counter, like Counter) int64 {
	for _, c := range counters {
		if c.Group == like.Group && c.Name == like.Name {
			return c.N
		}
	}
	return 0
}

// WithDefaults returns the policy with its defaults spelt out.
func (p Policy) WithDefaults() Policy {
	if p.Strategy == "" {
		p.Strategy = ByLoad
	}
	if p.Queue == "" {
		p.Queue = FirstCome
	}
	if p.Retries == 0 {
		p.Retries = DefaultRetries
	}
	return p
}

// DefaultRetries is how many runs of a task may fail for reasons of their
// hosts before the job does.
const DefaultRetries = 4

func (p Policy) check() error {
	switch {
	case p.Strategy != "" && !slices.Contains(strategies, p.Strategy):
		return fmt.Errorf("strategy %q", p.Strategy)
	case !p.Queue.known():
		return fmt.Errorf("queue policy %q", p.Queue)
	case p.Priority < -MaxPriority || p.Priority > MaxPriority:
		return fmt.Errorf("priority %d, %d to %d", p.Priority, -MaxPriority, MaxPriority)
	case p.AtOnce < 0 || p.AtOnce > MaxTasks || p.Delay < 0 || p.Delay > MaxEstimate:
		return fmt.Errorf("%d tasks at once, %v between them", p.AtOnce, p.Delay)
	case p.Memo && p.Once:
		return errors.New("tasks with effects outside whose results are reused")
	case p.Retries < 0 || p.Retries > MaxRetries:
		return fmt.Errorf("%d retries, at most %d", p.Retries, MaxRetries)
	}
	return nil
}

// Require is what each task of a job's programs needs of its node. The zero
// value demands nothing but one slot.
type Require struct {
	Cores  int      `cbor:"cores,omitempty" json:"cores,omitempty"`   // slots that one task takes
	Memory int64    `cbor:"memory,omitempty" json:"memory,omitempty"` // bytes that one task is promised
	Labels []string `cbor:"labels,omitempty" json:"labels,omitempty"` // of the node: NAME or NAME=VALUE
}

func (r Require) check() error {
	if r.Cores < 0 || r.Cores > MaxCores || r.Memory < 0 || !labelsBounded(r.Labels) {
		return fmt.Errorf("a requirement out of bounds")
	}
	return nil
}

// checkEnv holds environment variables to be well formed and bounded.
func checkEnv(env []string) error {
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
