package protocol

import (
	"errors"
	"slices"
)

// Cause classifies why a run or a job has failed, or why a job waits, so that no program has to interpret
// the text that explains it. It is empty if the node does not say, as earlier releases never do. A reader
// treats a value that it does not know as CauseOther.
type Cause string

// The causes.
const (
	CauseOther      Cause = "other"
	CauseExit       Cause = "exit"       // a process exited with a status other than 0
	CauseOperation  Cause = "operation"  // a node does not know a built-in operation, or its arguments
	CauseDependency Cause = "dependency" // the job waits for another one, or that did not end as required
	CauseStartTime  Cause = "start_time" // the job waits for its start time
	CauseNoNode     Cause = "no_node"    // the job waits, because no node can or will take its tasks
	CauseSilent     Cause = "silent"     // the job waits, because the nodes that run its tasks are silent
	CauseAway       Cause = "away"       // the job waits, because nodes that are out of reach may be running it
	CauseCutOff     Cause = "cut_off"    // the node that reports the job reaches none of the nodes that know it
	CauseParent     Cause = "parent"     // the job was canceled together with the job that had submitted it
	CauseConflict   Cause = "conflict"   // the job, or one that it depends on, has different results until one is chosen
	CauseStale      Cause = "stale"      // the job has started after an outcome of a dependency that no longer counts
)

// Lack names what keeps a node from running a task. A reader ignores a value that it does not know.
type Lack string

// What a node can lack.
const (
	LackOther    Lack = "other"
	LackWorkRole Lack = "work_role"
	LackExec     Lack = "exec"
	LackNetwork  Lack = "network"
	LackFunction Lack = "function"
	LackLabel    Lack = "label"
	LackSlots    Lack = "slots"
	LackMemory   Lack = "memory"
	LackGPU      Lack = "gpu"
	LackResource Lack = "resource"
	LackName     Lack = "name" // it is not among the required nodes
)

// maxLacks leaves room for those of later releases.
const maxLacks = 64

// Unmet lists what the nodes lack for a job that is refused.
type Unmet struct {
	Lacks []Lack `cbor:"1,keyasint"`
}

func (u *Unmet) bounded() bool {
	tooLong := func(l Lack) bool { return len(l) > MaxName }
	return u == nil || len(u.Lacks) <= maxLacks && !slices.ContainsFunc(u.Lacks, tooLong)
}

// WithLacks returns an error with the text and the chain of err, which also says what the nodes lack.
func WithLacks(err error, lacks ...Lack) error {
	if err == nil || len(lacks) == 0 {
		return err
	}
	return &lackError{err, lacks}
}

// LacksOf returns what [WithLacks] has added to an error, or nil.
func LacksOf(err error) []Lack {
	if e, ok := errors.AsType[*lackError](err); ok {
		return e.lacks
	}
	return nil
}

type lackError struct {
	error
	lacks []Lack
}

func (e *lackError) Unwrap() error { return e.error }
