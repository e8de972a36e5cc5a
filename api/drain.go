package api

import (
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Errors of a drain.
var (
	// ErrNotDrained reports that the node could not be drained, so it did not leave.
	ErrNotDrained = errors.New("the node is not drained")
	// ErrNowhere reports that a drain did not begin because no other node can take the data.
	ErrNowhere = errors.New("it is the last live node of its region that keeps data, so there is nowhere to move what is here; nothing was changed")
)

// DrainOptions configures a drain. The zero value lets running tasks finish, copies all data to
// other nodes, and then leaves the mesh.
type DrainOptions struct {
	// Stay keeps the node in the mesh. It gets no work and its copies do not count until it is
	// undrained or restarted.
	Stay bool `json:"stay,omitempty"`
	// Now returns running tasks to their coordinators instead of letting them finish.
	Now bool `json:"now,omitempty"`
	// Force leaves the mesh even if some data could not be copied.
	Force bool `json:"force,omitempty"`
	// Last copies only the data that no other node holds, to one node each. Repair then duplicates
	// it. DrainStatus.Handover reports where the data went.
	Last bool `json:"last,omitempty"`
	// Timeout ends the drain, or with Force makes the node leave anyway. Zero means no timeout.
	Timeout time.Duration `json:"timeout_ns,omitempty"`
}

// DrainPhase is the current step of a drain.
type DrainPhase string

// The phases of a drain, in order.
const (
	DrainTasks  DrainPhase = "tasks"  // running tasks finish and their receipts reach the coordinators
	DrainLedger DrainPhase = "ledger" // job ledgers are copied to other nodes
	DrainData   DrainPhase = "data"   // data is copied to other nodes
	DrainDone   DrainPhase = "done"   // nothing is left to do
)

// DrainStatus reports the progress or the outcome of a drain.
type DrainStatus struct {
	Phase   DrainPhase `json:"phase"`
	Running int        `json:"running"` // tasks that are running or whose results are not yet reported
	Unheard int        `json:"unheard"` // messages that coordinators have not acknowledged
	Roots   int        `json:"roots"`   // files, results and other DAGs that other nodes must hold
	Held    int        `json:"held"`    // the roots that have enough copies elsewhere
	Bytes   int64      `json:"bytes"`   // the size of all roots
	Moved   int64      `json:"moved"`   // the size of the held roots
	Short   int        `json:"short"`   // the roots that could not get enough copies
	Why     string     `json:"why"`     // the reason for the most recent failure
	// Copies is the lowest number of other nodes that hold any of the held roots.
	Copies int  `json:"copies"`
	Left   bool `json:"left"` // the node is now leaving the mesh
	// Jobs counts the waiting and ended jobs on this node's disk, and JobsDone those that DrainLedger has dealt with.
	Jobs     int `json:"jobs,omitempty"`
	JobsDone int `json:"jobs_done,omitempty"`
	// Verified is the number of bytes that were read and hashed in the copies on other nodes.
	Verified int64 `json:"verified,omitempty"`
	// Lacking is the size of the copies that could not be made.
	Lacking int64 `json:"lacking,omitempty"`
	// Resumed says that the other nodes have no room for the data, so this one is back in service.
	Resumed bool `json:"resumed,omitempty"`
	// Uncommitted counts the attached jobs that cannot continue without this node.
	Uncommitted int `json:"uncommitted,omitempty"`
	// Stranded counts the durable actors that lack a majority of their replicas without this node.
	Stranded int `json:"stranded,omitempty"`
	// VoteKept says why the keys of the region still depend on this node, or is "".
	VoteKept string `json:"vote_kept,omitempty"`
	// Blocked is set if the drain leaves jobs waiting for this node. That does not make it fail.
	Blocked *BlockedJobs `json:"blocked,omitempty"`
	// KeysUnchecked is the reason that the drain may have missed a job whose key it must pass on, or "".
	KeysUnchecked string `json:"keys_unchecked,omitempty"`
	// Handover is set if DrainOptions.Last was.
	Handover *Handover `json:"handover,omitempty"`
}

// Undone describes the work that the drain has not finished. It returns "" if there is none.
func (s *DrainStatus) Undone() string {
	switch {
	case s.Short > 0:
		return fmt.Sprintf("%d of the %d files and results here are not held by enough other nodes: %s", s.Short, s.Roots, s.Why)
	case s.Uncommitted > 0 && s.Why != "":
		return fmt.Sprintf("jobs whose inputs are only on this node: %d; %s", s.Uncommitted, s.Why)
	case s.Uncommitted > 0:
		return fmt.Sprintf("jobs whose inputs are only on this node: %d; they continue when it starts again", s.Uncommitted)
	case s.Phase == DrainData:
		return fmt.Sprintf("of the %d files and results here, %d are known to be held by enough other nodes", s.Roots, s.Held)
	case s.Phase == DrainTasks:
		return fmt.Sprintf("running or unreported tasks: %d; messages that coordinators have not acknowledged: %d", s.Running, s.Unheard)
	case s.Unheard > 0:
		return fmt.Sprintf("messages about jobs that their coordinators have not acknowledged: %d", s.Unheard)
	case s.Phase == DrainLedger:
		return "no other node has confirmed a copy of this node's names and job records"
	case s.Stranded > 0 && s.Why != "":
		return fmt.Sprintf("durable actors that cannot run without this node: %d; their state did not move: %s", s.Stranded, s.Why)
	case s.Stranded > 0:
		return fmt.Sprintf("durable actors that cannot run without this node: %d", s.Stranded)
	case s.VoteKept != "":
		return s.VoteKept
	case s.KeysUnchecked != "":
		return "this node may have the only key to the variables of some job: " + s.KeysUnchecked
	}
	return ""
}

// BlockedJobs describes the open jobs with secrets or sealed variables that a drained node could run, and that too
// few other live nodes can both decrypt and run.
type BlockedJobs struct {
	Jobs  []BlockedJob `json:"jobs"` // the first few
	Count int          `json:"count"`
}

// BlockedJob is one of BlockedJobs.
type BlockedJob struct {
	Job  protocol.CID `json:"job"`
	Name string       `json:"name"`
}

// Handover records where a departing node's data went.
type Handover struct {
	To []Handed `json:"to"` // the nodes that copied data that no one else had
	// Only lists the largest roots that no other live node is known to hold. They are available
	// again when this node returns.
	Only  []protocol.CID `json:"only"`
	Count int            `json:"count"` // of all such roots, including those that are not listed
	Bytes int64          `json:"bytes"`
}

// Handed is the data that one node copied from a departing node.
type Handed struct {
	ID    peer.ID        `json:"id"`
	Roots []protocol.CID `json:"roots"` // the first few
	Count int            `json:"count"`
	Bytes int64          `json:"bytes"`
}

// KilledScript describes a run of a script whose node did not wait for its whole grace period.
type KilledScript struct {
	Job     protocol.CID
	Name    string        // of the job
	Grace   time.Duration // what the script had asked for
	Allowed time.Duration // what it got
}
