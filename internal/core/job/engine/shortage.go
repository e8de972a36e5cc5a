package engine

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Full stores lower the copies of a result (rule R17), but a job does not succeed with a single copy where two nodes
// store (rule R5). The nodes first give up the spare copies of its results, so that each part can get a second one.
// The job then waits for space. If none comes, it fails and keeps its result.

// minCopyWait is the least time for which a job waits for that space. A job that has run for longer waits as long as
// a second run would take.
const minCopyWait = 10 * time.Minute

// copyRetry spaces the settlements of a job that waits. Each makes the full nodes collect their garbage.
const copyRetry = 15 * time.Second

const awaitingSecondCopy = "only one node has room for its result, which needs a second copy; free some space (meshnode df)"

// shortage records that a settlement has left a root with one copy. A new coordinator starts again.
type shortage struct {
	root     protocol.CID
	deadline time.Time
	retryAt  time.Time
	hasShed  bool // the nodes were asked to give up the job's spare copies
}

// needsSecondCopy reports whether a complete job must not become final with one copy, if two nodes store.
func (j *job) needsSecondCopy() bool {
	m := j.plan.Manifest
	commit := j.plan.Ledger.Fact(protocol.Committed)
	// The user of such a job waits for the result, and was never told that the job is safe.
	dependsOnSubmitter := m.Early && (commit == nil || commit.Copies < 2)
	return m.Copies > 1 && !dependsOnSubmitter
}

// lacksSecondCopy reports whether the job's current result has found room on only one node.
func (j *job) lacksSecondCopy() bool {
	return j.shortage.root.Defined() && j.shortage.root == j.plan.Root()
}

// awaitSecondCopy handles a settlement that has ended with one copy. It returns the job's failure once the wait is over.
func (j *job) awaitSecondCopy(now time.Time) []scheduler.Effect {
	if !j.lacksSecondCopy() {
		j.shortage = shortage{root: j.plan.Root(), deadline: now.Add(max(minCopyWait, now.Sub(j.started)))}
		return nil
	}
	if now.Before(j.shortage.deadline) {
		j.shortage.retryAt = now.Add(copyRetry)
		return nil
	}

	text := fmt.Sprintf("not enough space: only one node has room for the result, and its loss would lose the result; "+
		"get the output with: meshnode job result %s --partial; meshnode df shows what takes space", j.plan.Job)
	return []scheduler.Effect{scheduler.Conclude{Job: j.plan.Job, Text: text, Firm: true}}
}

// evenTurns deals parts to the nodes one at a time. Batches could fill one node while another has room.
func evenTurns(parts []protocol.CID) map[protocol.CID]int {
	turns := make(map[protocol.CID]int, len(parts))
	for i, part := range parts {
		turns[part] = i
	}
	return turns
}
