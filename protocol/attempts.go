package protocol

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/backoff"
)

// maxRetryDelay bounds the delay between the attempts of a task.
const maxRetryDelay = 30 * time.Second

// attemptBackoff spaces a task's attempts. A few tries cost almost no time, and 25 outlast an outage of
// eight minutes.
var attemptBackoff = backoff.Policy{First: 100 * time.Millisecond, Max: maxRetryDelay}

// RetryDelay returns the time between a task's attempts, after the given number have failed.
func RetryDelay(failed int) time.Duration {
	if failed < 1 {
		return 0
	}
	return attemptBackoff.Delay(failed - 1)
}

// Backoff describes the delays between a task's attempts, which double from First up to Max. The zero value selects
// RetryDelay.
type Backoff struct {
	First time.Duration `cbor:"1,keyasint" json:"first_ns"`
	Max   time.Duration `cbor:"2,keyasint" json:"max_ns"`
}

// Delay returns the time until the next attempt, after the given number have failed. It is 0 for the zero Backoff.
func (b Backoff) Delay(failed int) time.Duration {
	if b == (Backoff{}) {
		return 0
	}
	return backoff.Policy(b).Delay(failed - 1)
}

func (b Backoff) valid() bool {
	return b == Backoff{} || inRange(b.First, 1, b.Max) && b.Max <= MaxLife
}

// CountsAttempts reports whether Policy.Tries covers every failure of the job's programs, with a RetryDelay. In the
// jobs of earlier releases it covers only failed commands and items.
func (m *Manifest) CountsAttempts() bool { return m.Level >= LevelAttempts && m.Policy.Tries > 1 }

// Crash says what else a node's process was running when it crashed with a task.
type Crash int

// The kinds of crashes. The zero value means that a failure is no crash.
const (
	CrashAlone  Crash = 1 // the task was the only work in the process
	CrashShared Crash = 2 // other work may have caused the crash
	// CrashUnexplained means that the process has ended without a report. A function may have called os.Exit, but a
	// kill or a power cut looks the same.
	CrashUnexplained Crash = 3
)

// InProcess reports whether the stage's tasks run a program in the node's own process, which that may crash.
func (s *Stage) InProcess() bool {
	return slices.ContainsFunc(s.Steps, isInProcess) || s.Combine != nil && isInProcess(*s.Combine)
}

// Func returns the Go function that is the only program of the job's first stage, or "".
func (m *Manifest) Func() string {
	if steps := m.Stages[0].Steps; len(steps) == 1 && steps[0].Kind == Func {
		return steps[0].Func
	}
	return ""
}

// CallsEachItem reports whether each task of the first stage calls a Go function with one item. Such a task has a result
// even if it is given up, so that the other items keep theirs.
func (m *Manifest) CallsEachItem() bool { return m.Func() != "" && m.Items == m.Stages[0].Tasks }

func isInProcess(p Program) bool { return p.Kind == Func || p.Kind == Builtin }
