package scheduler

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// An input that no live node can provide does not fail the task, nor the job while the input may
// still return: its holders may be on the other side of a partition. Inputs that can be recomputed
// are. For the others, the task is retried with backoff and the job reports what it is waiting for.
// Only the job's deadline ends the wait.
const (
	// The delay after a task fails to read an input starts at minInputBackoff and doubles up to
	// maxInputBackoff.
	minInputBackoff = 250 * time.Millisecond
	maxInputBackoff = 10 * time.Second
)

// inputBackoff is the retry state of a task that could not read an input.
type inputBackoff struct {
	times int
	until time.Time
	lost  protocol.CID
}

func (s *Steward) backOff(now time.Time, run *protocol.Failure) {
	b := s.inputRetries[run.Task]
	wait := backoff(minInputBackoff, b.times, maxInputBackoff)
	s.inputRetries[run.Task] = inputBackoff{b.times + 1, now.Add(wait), run.Lost}
}

// missingInput describes an input that was unavailable at least twice, or returns "".
func (s *Steward) missingInput() string {
	for _, k := range sortedKeys(s.inputRetries) {
		b := s.inputRetries[k]
		if s.plan.isDone(k) {
			delete(s.inputRetries, k)
		} else if b.times > 1 {
			return fmt.Sprintf("task %s of stage %q cannot read %s: none of the %d live nodes has a complete copy; "+
				"the task is being retried, and the job continues when a node that holds it returns",
				k, s.plan.Manifest.Stages[k.Stage].Name, b.lost, len(s.nodes))
		}
	}
	return ""
}

// partitionWait is how long a coordinator refrains from failing a job after it sees fewer nodes
// than the job was committed to. It may be partitioned, and a failure that it recorded would end
// the job everywhere once the partition heals.
const partitionWait = 30 * time.Second

// countNodes records since when fewer nodes have been visible than the job has copies.
func (s *Steward) countNodes(now time.Time) {
	c := s.plan.Ledger.Fact(protocol.Committed)
	switch few := c != nil && len(s.members) < c.Copies; {
	case !few:
		s.fewSince = time.Time{}
	case s.fewSince.IsZero():
		s.fewSince = now
	}
}

// mayBePartitioned reports whether this node may be cut off from the others.
func (s *Steward) mayBePartitioned(now time.Time) bool {
	return !s.fewSince.IsZero() && now.Sub(s.fewSince) < partitionWait
}
