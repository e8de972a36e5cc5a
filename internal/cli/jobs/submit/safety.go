package submit

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/protocol"
)

// warnAfter is how long a job is uncommitted before the user is told. Most have ended or been committed
// by then.
const warnAfter = time.Second

// Safety follows whether an attached job would survive the loss of its submitter's node. The zero value
// is a safe job. Observe must be called from one goroutine at a time.
type Safety struct {
	uncommitted atomic.Bool
	since       time.Time // when the job was first seen to be uncommitted
	warned      bool
	explained   bool // the user knows that the commit fails
}

// Uncommitted reports whether the job depended on this node when it was last observed.
func (s *Safety) Uncommitted() bool { return s.uncommitted.Load() }

// Observe returns the line that tells the user of a change in the job's safety, or "". It says nothing
// if no other node could take over.
func (s *Safety) Observe(st api.JobStatus) string {
	if !st.Job.Defined() || st.State.Ended() {
		return ""
	}
	if !s.uncommitted.Swap(st.Uncommitted) {
		s.since = time.Now()
	}
	hasOtherNodes := len(st.Stewards) > 1
	overdue := st.Uncommitted && time.Since(s.since) >= warnAfter
	switch {
	case st.CommitError != "" && !s.explained && hasOtherNodes:
		s.warned, s.explained = true, true
		return CommitOutcome(st)
	case overdue && !s.warned && hasOtherNodes:
		s.warned = true
		return "meshnode: note: the job depends on this node until its inputs are copied; --safe copies them first"
	case !st.Uncommitted && s.warned:
		s.warned = false
		return CommitOutcome(st)
	}
	return ""
}

// CommitOutcome returns the line for a job whose commit has succeeded or failed.
func CommitOutcome(st api.JobStatus) string {
	switch {
	case st.CommitError != "":
		return "meshnode: warning: the job depends on this node, because its inputs cannot be copied yet: " + termtext.Printable(st.CommitError)
	case st.Copies < 2:
		return "meshnode: warning: the job has only one copy of its inputs, because they were stored so or no other node has room"
	}
	return "meshnode: note: the job is now safe from the loss of this node"
}

// Disconnected adds a hint to the error for a lost submitting node; see advice.Disconnected.
func (s *Safety) Disconnected(err error, job protocol.CID, flags, more string) error {
	if !s.Uncommitted() {
		return advice.Disconnected(err, job, flags, more)
	}
	err = fmt.Errorf("%w\nwhen last seen, the job's inputs were not yet copied to other nodes; some of its tasks or commands may have run", err)
	return cause.WithRemoteHint(err,
		fmt.Sprintf("a node that is stopped or drained tries to hand its jobs over, so on another node, or on this one after a restart, "+
			"run: meshnode job wait %s; meshnode job result %s%s\nif the job fails or waits for this node, run the command again", job, job, flags))
}
