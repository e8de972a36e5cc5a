// Package effect defines what the machines of package scheduler ask their callers to do, and the replies that come
// back. It has no state.
package effect

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Effect is an action that a state machine asks its caller to perform.
type Effect interface{ effect() }

// Send sends a message, which may be lost. To may be this node.
type Send struct {
	To      peer.ID
	Message protocol.Message
}

// Start runs a task. The caller reports its end to scheduler.Worker.Ended.
type Start struct {
	Job    protocol.CID
	Task   protocol.Key
	Inputs []protocol.Input
	// Then lists tasks to run afterward, one at a time. Their ends are reported in that order.
	Then []protocol.Awarded
	// GPUs and Memory are reserved for the tasks until the end of the last one is reported.
	GPUs   []protocol.GPU
	Memory int64
	// Failed and MayMove are as in protocol.Turn.
	Failed  int
	MayMove bool
}

// Fetch prefetches the inputs of queued tasks while other tasks run.
type Fetch struct {
	Job   protocol.CID
	Tasks []protocol.Awarded
}

// Stop kills a task. The caller still reports its end.
type Stop struct {
	Job  protocol.CID
	Task protocol.Key
	// Preempted means that the task gives way to other work.
	Preempted bool
}

// Stole tells the job's coordinators that this node has taken tasks from the node From.
type Stole struct {
	Job   protocol.CID
	From  peer.ID
	Tasks []protocol.Key
}

// GaveBack tells the job's coordinators that this node no longer holds the tasks.
type GaveBack struct {
	Job       protocol.CID
	Tasks     []protocol.Key
	Unreached []peer.ID         // see protocol.Return
	Exit      *protocol.Failure // see protocol.Return

	Superseded bool // see protocol.Return
	Preempted  bool // see protocol.Return
}

// Check finds out whether any node still holds the results of Deps, after a worker failed to read
// the inputs of Task. The caller reports each result to scheduler.Plan.Checked.
type Check struct {
	Job  protocol.CID
	Task protocol.Key
	Deps []protocol.Key
}

// Conclude records that the job has failed.
type Conclude struct {
	Job   protocol.CID
	Text  string
	Freed bool // see protocol.Fact
	// Firm means that the job ends because of its deadline or a user's request. No run can void that.
	Firm bool

	Cause      protocol.Cause // may be empty
	ExitStatus int
	Successor  protocol.CID // see protocol.Fact
}

// Unknown records that it is unknown whether these at-most-once tasks ran; see scheduler.LostText.
type Unknown struct {
	Job   protocol.CID
	Tasks []protocol.Key
}

// Settle replicates a job's result, after which the caller records the job as final. The results of
// Parts come first. Then come those of Last, which are single blocks that link the parts up to the
// root.
type Settle struct {
	Job   protocol.CID
	Root  protocol.CID
	Parts []protocol.Key
	Last  []protocol.Key
}

// Granted is an effect that hands a requested slot to its handler.
type Granted struct{ Slot uint64 }

// Recall is an effect that stops the span containing Task from starting more tasks. The caller
// reports the finished tasks at once, and then reports the running one to scheduler.Worker.Recalled.
type Recall struct {
	Job  protocol.CID
	Task protocol.Key
}

// Record is an effect that adds a fact to the job's ledger. The caller sets its author and time.
type Record struct{ Fact protocol.Fact }

// Shed makes each of Nodes in turn drop its copies of the job's results that another node also has, and
// evict its caches. With Inputs, the same goes for the job's inputs. The caller then calls
// scheduler.Steward.HasShed.
type Shed struct {
	Job    protocol.CID
	Nodes  []peer.ID
	Inputs bool
}

// Sample is an effect that records a Sampled fact for Root, with a seed that no node can predict.
type Sample struct {
	Job  protocol.CID
	Root protocol.CID
}

// Noted is a log message.
type Noted struct {
	Job  protocol.CID
	What string
	Task protocol.Key
	Peer peer.ID
	Why  string
}

func (Send) effect()     {}
func (Start) effect()    {}
func (Fetch) effect()    {}
func (Stop) effect()     {}
func (Stole) effect()    {}
func (GaveBack) effect() {}
func (Check) effect()    {}
func (Conclude) effect() {}
func (Unknown) effect()  {}
func (Settle) effect()   {}
func (Noted) effect()    {}
func (Granted) effect()  {}
func (Recall) effect()   {}
func (Record) effect()   {}
func (Shed) effect()     {}
func (Sample) effect()   {}
