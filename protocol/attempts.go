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

// CountsAttempts reports whether Policy.Tries covers every failure of the job's programs, with a RetryDelay. In the
// jobs of earlier releases it covers only failed commands and items.
func (m *Manifest) CountsAttempts() bool { return m.Level >= LevelAttempts && m.Policy.Tries > 1 }

// Crash says what else a node's process was running when it crashed with a task.
type Crash int

// The kinds of crashes. The zero value means that a failure is no crash.
const (
	CrashAlone  Crash = 1 // the task was the only work in the process
	CrashShared Crash = 2 // other work may have caused the crash
)

// InProcess reports whether the stage's tasks run a program in the node's own process, which that may crash.
func (s *Stage) InProcess() bool {
	return slices.ContainsFunc(s.Steps, isInProcess) || s.Combine != nil && isInProcess(*s.Combine)
}

func isInProcess(p Program) bool { return p.Kind == Func || p.Kind == Builtin }
