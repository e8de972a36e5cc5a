package scheduler

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/failure"
)

// A worker applies the rules on crashes too, from its own ledger. Its report of a crash may not have reached the
// coordinator before the next award, and a coordinator of an earlier release ignores such reports.

// CrashOf returns the failure with which a restarted node reports that its process crashed during a run. The code
// makes coordinators of earlier releases count nothing against a task that may be innocent.
func CrashOf(k protocol.Key, inputs protocol.Digest, crash protocol.Crash, text string) *protocol.Failure {
	return &protocol.Failure{Task: k, Inputs: inputs, Kind: protocol.FailHost, Code: protocol.TryAgain, Crash: crash, Text: text}
}

// HasSuspect reports whether one of some tasks was running when a node crashed.
func (p *Plan) HasSuspect(tasks []protocol.Awarded) bool {
	return slices.ContainsFunc(tasks, func(t protocol.Awarded) bool { return failure.IsSuspect(p.Ledger.Failures(t.Task)) })
}

// WhyGivenUp returns why task k must not run again because of its crashes, or "".
func (p *Plan) WhyGivenUp(k protocol.Key) string {
	crash := failure.FatalCrash(p.Ledger.Failures(k))
	if crash == nil {
		return ""
	}
	return fmt.Sprintf("it keeps crashing its nodes, and was given up: %s", crash.Run.Text)
}
