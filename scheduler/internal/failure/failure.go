// Package failure is the one policy for the failed runs of every kind of job. [Judge] says what follows for a task,
// and [Blame] which nodes a job avoids.
//
// A run that was lost with its node leaves no record, and so costs nothing. The exception is a crash, which the
// restarted node reports itself.
//
// The package is pure, as package scheduler is. A Blame is not safe for concurrent use.
package failure

import "github.com/meshnode/meshnode/protocol"

// Fault says what a failed run is held against.
type Fault int

// The faults.
const (
	// None means that an input was out of reach, a user has withdrawn the task, or its fate is unknown.
	None Fault = iota
	// Program means that the task's program has failed. That uses up one of Policy.Tries.
	Program
	// Node means that the node could not run the program. That uses up one of Policy.Retries.
	Node
	// Memory means that the next run must reserve more.
	Memory
	// Space means that the node had no room for the output.
	Space
	// Unavailable means that the node lacks something that the job needs.
	Unavailable
	// Crash means that the node's process crashed during the run.
	Crash
)

// FaultOf classifies a failed run.
func FaultOf(run *protocol.Failure) Fault {
	switch {
	case run.Crash != 0:
		return Crash
	case run.Memory > 0:
		return Memory
	case run.Kind.Deterministic():
		return Program
	case run.Kind != protocol.FailHost:
		return None
	}

	switch run.Code {
	case protocol.TryAgain:
		return Program
	case protocol.NoRoom:
		return Space
	case protocol.Unavailable:
		return Unavailable
	}
	return Node
}

// MayBeFatal reports whether Judge could give up a task because of a failed run. It is false for an attempt after which
// the worker has announced another.
func MayBeFatal(run *protocol.Failure) bool {
	return FaultOf(run) != Program || run.Kind.Deterministic()
}

// Attempts counts the failures of a task's program among its failed runs.
func Attempts(runs []*protocol.Fact) int {
	return count(runs, func(f *protocol.Fact) bool { return FaultOf(f.Run) == Program })
}
