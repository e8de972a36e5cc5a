package protocol

import (
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// This file defines the messages of JobProtocol. Each is sent one way in its own frame, and may be
// lost, duplicated or delayed. All but Done are hints, and Done is retried until it is
// acknowledged.

// Offer asks a node whether and when it could run tasks of a job.
type Offer struct {
	Job         CID           `cbor:"1,keyasint"`
	Reservation uint64        `cbor:"2,keyasint"` // chosen by the coordinator
	Tasks       int           `cbor:"3,keyasint"` // the number of tasks to run
	Needs       Needs         `cbor:"4,keyasint"`
	Inputs      []Sized       `cbor:"5,keyasint"` // some of their inputs, most significant first
	Estimate    time.Duration `cbor:"6,keyasint"` // of one task; 0 when unknown
	Turn        Turn          `cbor:"7,keyasint"`
	// Wait is how long after the bid an award may arrive, if that is longer than between nearby
	// nodes.
	Wait  time.Duration `cbor:"8,keyasint,omitempty"`
	Stage int           `cbor:"9,keyasint,omitempty"` // of the tasks
	// HoldsElsewhere means that the receiver must keep nothing idle for these tasks; other nodes do that.
	HoldsElsewhere bool `cbor:"10,keyasint,omitempty"`
	// Waited means that the job has had no task on any node for some seconds, so the mesh may have a queue.
	Waited bool `cbor:"11,keyasint,omitempty"`
	// Seat is set for a task with ranks.
	Seat *SeatOffer `cbor:"60,keyasint,omitempty"`
}

// Turn holds the fields that determine a task's position in a node's queue.
type Turn struct {
	Submitter peer.ID       `cbor:"1,keyasint,omitempty"`
	Queue     Queue         `cbor:"2,keyasint"`
	Priority  int           `cbor:"3,keyasint"`
	Estimate  time.Duration `cbor:"4,keyasint"` // of one task; 0 when unknown
	Cores     int           `cbor:"5,keyasint"` // slots per task; 0 means one
	Memory    int64         `cbor:"6,keyasint"` // bytes reserved per task; 0 means none
	// Voters is a Bloom filter of the nodes that have already voted on the tasks. Those must not steal
	// them, because a second run adds no vote. It also has the nodes that the tasks avoid after failures.
	Voters uint64 `cbor:"14,keyasint,omitempty"`
	// Transfer is how much longer the data of one task would travel if another node ran it. A task
	// cannot be stolen before it has been queued for that long.
	Transfer time.Duration `cbor:"15,keyasint,omitempty"`
	// These are set for a script; see Policy.Script and Policy.TimeLimit. Submitted is the time from which the tasks
	// count as waiting. An offer of other tasks has it too, unless it comes from an earlier release.
	Script    bool          `cbor:"16,keyasint,omitempty"`
	Submitted time.Time     `cbor:"17,keyasint,omitzero"`
	Limit     time.Duration `cbor:"18,keyasint,omitempty"`
	// Failed counts the task's earlier attempts. With MayMove, the worker makes only one more; see Policy.Tries.
	Failed  int  `cbor:"19,keyasint,omitempty"`
	MayMove bool `cbor:"20,keyasint,omitempty"`
	// InProcess is that of the tasks' stage. Alone means that they were running when a node crashed, so no other such
	// task may run beside them.
	InProcess bool `cbor:"110,keyasint,omitempty"`
	Alone     bool `cbor:"111,keyasint,omitempty"`
	// Preemptible is set for all stages of a job with Policy.Preemptible.
	Preemptible bool `cbor:"130,keyasint,omitempty"`
	// Depth is that of the job's Origin.
	Depth int `cbor:"170,keyasint,omitempty"`
}

// Sized is a CID and the size of the content under it.
type Sized struct {
	_    struct{} `cbor:",toarray"`
	CID  CID
	Size int64
}

// Needs describes the capabilities that a task requires or that a node has.
type Needs struct {
	Kinds     []ProgramKind `cbor:"1,keyasint"`
	Funcs     []string      `cbor:"2,keyasint"`
	Cores     int           `cbor:"3,keyasint,omitempty"`
	Memory    int64         `cbor:"4,keyasint,omitempty"` // bytes
	Labels    []string      `cbor:"5,keyasint,omitempty"` // NAME or NAME=VALUE
	Resources []Amount      `cbor:"6,keyasint,omitempty"`

	// These are set only for a task; see Require.
	MilliGPUs int      `cbor:"7,keyasint,omitempty"`
	GPUMemory int64    `cbor:"8,keyasint,omitempty"`
	Nodes     []string `cbor:"9,keyasint,omitempty"`

	// These are set only for a node.
	Name string `cbor:"10,keyasint,omitempty"`
	GPUs []GPU  `cbor:"11,keyasint,omitempty"`

	// Pinned means that only the node that holds the task may run it, and only once. It is not
	// sent, because the receiver of a task has its manifest.
	Pinned bool `cbor:"-"`
	Script bool `cbor:"-" json:"-"` // see Policy.Script; it is not sent either
	Ranks  int  `cbor:"-" json:"-"` // Ranks.Nodes, or 0; it is not sent either
	// Endless means that the task runs until it is stopped, as a service's does. It is not sent either.
	Endless bool `cbor:"-" json:"-"`
	// WritesTree means that the task has a writable mount. It is not sent either.
	WritesTree bool `cbor:"-" json:"-"`
	// Recipients, if set, lists the nodes that can decrypt the task's secrets. With KeyFollows, others can
	// get the key; see Secrets.Follows. Like Pinned, these are not sent.
	Recipients []peer.ID `cbor:"-" json:"-"`
	KeyFollows bool      `cbor:"-" json:"-"`
	// Sandbox means that commands are confined, and Network that confined commands may use the
	// network.
	Sandbox bool `cbor:"20,keyasint,omitempty"`
	Network bool `cbor:"21,keyasint,omitempty"`
}

// Bid answers an offer with the number of tasks that the bidder accepts, or the reason for
// refusing. It is a reservation, which the bidder counts as load until it expires.
type Bid struct {
	Job         CID           `cbor:"1,keyasint"`
	Reservation uint64        `cbor:"2,keyasint"`
	Tasks       int           `cbor:"3,keyasint"` // the number of tasks accepted
	Start       time.Duration `cbor:"4,keyasint"` // the delay until the first would start
	Missing     int64         `cbor:"5,keyasint"` // bytes of the listed inputs that the bidder lacks
	Refusal     string        `cbor:"6,keyasint"` // why it accepts none
	Free        Needs         `cbor:"7,keyasint"` // currently unused cores and memory
	// Wake means that this is not a bid. The sender was full at the offer with this Reservation and
	// now has room. The coordinator replies with a new offer, or with an empty award.
	Wake bool `cbor:"8,keyasint,omitempty"`
	// Ticket is set if the tasks that were not accepted have a place on the bidder's waitlist.
	Ticket *Ticket `cbor:"9,keyasint,omitempty"`
	// Full means that the refusal is for lack of space.
	Full bool `cbor:"10,keyasint,omitempty"`
	// Stops has an entry for each accepted task that can start only in the room of preemptible tasks. It is the
	// number of those that the bidder would stop for it, in addition to the ones for the earlier entries.
	Stops []int `cbor:"130,keyasint,omitempty"`
}

// Ticket describes a place on a worker's waitlist.
type Ticket struct {
	Place  int    `cbor:"1,keyasint"`           // the first is 1
	Lacks  string `cbor:"2,keyasint,omitempty"` // "slots", "memory", "GPUs" or a named resource
	Behind CID    `cbor:"3,keyasint,omitzero"`  // if it lacks nothing, the job for which that is held
	// CanHold means that no earlier ticket holds room. If this one does, it expects to start after Start.
	CanHold bool          `cbor:"4,keyasint,omitempty"`
	Start   time.Duration `cbor:"5,keyasint,omitempty"`
	// Renew is the delay after which the coordinator repeats its offer. Earlier releases send none.
	Renew time.Duration `cbor:"6,keyasint,omitempty"`
	// Soon means that the sender's slots turn over so quickly that the coordinator need not ask other nodes yet.
	Soon bool `cbor:"7,keyasint,omitempty"`
	// These are set only for a seat, which always has a Start. Ready means that the rank could start now,
	// and Leads that the ticket has had its turn and stays first.
	Ready bool `cbor:"60,keyasint,omitempty"`
	Leads bool `cbor:"61,keyasint,omitempty"`
	// Blocked means that the rank does not fit beside tasks that may never end.
	Blocked bool `cbor:"62,keyasint,omitempty"`
	// Stops is positive if a rank that is Ready needs the room of that many preemptible tasks.
	Stops int `cbor:"130,keyasint,omitempty"`
}

// Award assigns tasks to a bidder. An award without tasks releases the reservation.
type Award struct {
	Job         CID       `cbor:"1,keyasint"`
	Reservation uint64    `cbor:"2,keyasint"`
	Tasks       []Awarded `cbor:"3,keyasint"`
	Turn        Turn      `cbor:"4,keyasint"`
	// Common lists the inputs of every task that has none of its own.
	Common []Input `cbor:"5,keyasint,omitempty"`
	// Others lists, for a task with ranks, the nodes from rank 1 on. Reservation is the attempt's ID.
	Others []peer.ID `cbor:"60,keyasint,omitempty"`
	Folded
}

// Awarded is a task and the inputs that it needs to start.
type Awarded struct {
	Task   Key     `cbor:"1,keyasint"`
	Inputs []Input `cbor:"2,keyasint,omitempty"`
}

// Input is a result that a task reads and the nodes believed to store it.
type Input struct {
	CID     CID       `cbor:"1,keyasint"`
	Size    int64     `cbor:"2,keyasint"`
	Holders []peer.ID `cbor:"3,keyasint"`
}

// Ping is a heartbeat. Its claims list the sender's tasks of the jobs that the receiver
// coordinates. Partners send one every PingEvery.
type Ping struct {
	Boot   uint64  `cbor:"1,keyasint"`
	Claims []Claim `cbor:"2,keyasint"`
	// Clock is the sender's time. A node whose own clock is far off follows its peers' clocks.
	Clock time.Time `cbor:"5,keyasint"`
	// Jobs lists the jobs that the sender coordinates together with the receiver. The sender may be
	// unaware of other jobs even if it ranks among their coordinators.
	Jobs []CID `cbor:"6,keyasint,omitempty"`
	// 0.6.0 has the fields 7 and 8, and sends all of its Jobs to a node that omits them.

	// Vouches means that the sender has jobs waiting on its disk. The heartbeat then counts for every job on which no
	// node works, whether Jobs lists it or not.
	Vouches bool `cbor:"9,keyasint,omitempty"`
	// Preparing lists some of the sender's preparations for the receiver's jobs.
	Preparing []Preparation `cbor:"100,keyasint,omitempty"`
}

// Claim lists a worker's tasks of one job, running tasks first and then queued ones.
type Claim struct {
	Job     CID   `cbor:"1,keyasint"`
	Tasks   []Key `cbor:"2,keyasint"`
	Running int   `cbor:"3,keyasint"` // the number of leading Tasks that are running
	// Replicas has the states of a service's running tasks.
	Replicas []Replica `cbor:"70,keyasint,omitempty"`
	// Generations has a number for each running task. Of two runs of one task, that with the lower number goes
	// on. It is the Unix time in milliseconds at which the run began or its node last woke from a long sleep, or
	// 0 if the run is being stopped. Releases before 0.4 send none.
	//
	// A generation is not a count, because a coordinator that starts without a network has no earlier claim to
	// count from. A wrong clock can only stop the wrong one of two runs.
	Generations []int64 `cbor:"90,keyasint,omitempty"`
	// Fetching means that the job is uncommitted, and that none of the running tasks has its files yet.
	Fetching bool `cbor:"100,keyasint,omitempty"`
	// Unstarted lists the scripts among Tasks that still wait for their room, usually for preemptible ones to stop.
	// Their claims last for UnstartedTTL.
	Unstarted []Key `cbor:"160,keyasint,omitempty"`
	// Parents lists the running tasks that wait for subtasks, or have done so. They get no backup runs.
	Parents []Key `cbor:"170,keyasint,omitempty"`
	// Progress is the sum of what the running tasks have reported.
	Progress Progress `cbor:"171,keyasint,omitzero"`
	Folded
}

// Done delivers receipts and failed runs to a coordinator. Once they are in its ledger on disk, the
// coordinator sends an Ack with the same number, possibly batched with others.
type Done struct {
	Job      CID      `cbor:"1,keyasint"`
	Number   uint64   `cbor:"2,keyasint"`
	Receipts Receipts `cbor:"3,keyasint"`
	Facts    []Signed `cbor:"4,keyasint"`
	// Extensions holds the facts of newer kinds on the wire; see FactKind.Extension. They are part of
	// Facts in the messages passed to EncodeMessage and returned by DecodeMessage.
	Extensions []Signed `cbor:"5,keyasint,omitempty"`
}

// Ack acknowledges Done messages.
type Ack struct {
	Job     CID      `cbor:"1,keyasint"`
	Numbers []uint64 `cbor:"2,keyasint"`
	// Root, if it is set, confirms that the sender has stored the job's whole result; see scheduler.Steward.Confirm.
	Root CID `cbor:"3,keyasint,omitzero"`
}

// Announce tells a coordinator which results of a job the sender has, as one bitmap per stage. The
// receiver can then request what it lacks and send what the sender lacks.
type Announce struct {
	Job   CID      `cbor:"1,keyasint"`
	Have  [][]byte `cbor:"2,keyasint"`
	Facts []Digest `cbor:"3,keyasint"` // of the facts' signed bytes
	Reply bool     `cbor:"4,keyasint"` // the receiver must reply with its own Announce
	// Want asks for the receipts that the sender lacks, because it keeps the job's ledger. Other
	// nodes are sent only facts, such as that the job has ended.
	Want bool `cbor:"6,keyasint,omitempty"`
	// Extensions is like Facts for the newer kinds, which an older node would request forever.
	Extensions []Digest `cbor:"7,keyasint,omitempty"`
	// Signed counts the sender's receipts by worker, if the job merges. It reveals a second run of a task that
	// Have lists.
	Signed map[peer.ID]int `cbor:"90,keyasint,omitempty"`
}

// Steal asks a node for half of its queued tasks. A lifeline request stays registered for a while,
// and is sent tasks when the receiver has more than it can start.
type Steal struct {
	Number   uint64 `cbor:"1,keyasint"` // chosen by the thief
	Slots    int    `cbor:"2,keyasint"` // the thief's free slots
	Has      Needs  `cbor:"3,keyasint"` // the thief's capabilities
	Lifeline bool   `cbor:"4,keyasint"`
}

// Loot hands tasks of one job to a thief. It has no tasks if there is nothing to steal. The thief
// receives one message per stage of a job, and the final one has Last set.
type Loot struct {
	Number uint64    `cbor:"1,keyasint"`
	Job    CID       `cbor:"2,keyasint"` // the zero CID when there are no tasks
	Tasks  []Awarded `cbor:"3,keyasint"`
	Turn   Turn      `cbor:"4,keyasint"`
	Last   bool      `cbor:"5,keyasint"`
	Common []Input   `cbor:"6,keyasint,omitempty"` // see Award.Common
	Folded
}

// Stolen tells a coordinator that the sender has taken over tasks from another node.
type Stolen struct {
	Job   CID     `cbor:"1,keyasint"`
	From  peer.ID `cbor:"2,keyasint,omitempty"`
	Tasks []Key   `cbor:"3,keyasint"`
	Folded
}

// Release tells a worker that some of its tasks finished elsewhere.
type Release struct {
	Job   CID   `cbor:"1,keyasint"`
	Tasks []Key `cbor:"2,keyasint"`
	// Superseded means that other runs of the tasks have finished or go on.
	Superseded bool `cbor:"90,keyasint,omitempty"`
	// Successor, for replicas, is the version of the service for which the worker keeps their room. Without Tasks, it
	// gets the rooms that are kept for restarts.
	Successor CID `cbor:"70,keyasint,omitzero"`
	Folded
}

// Return tells a coordinator that a draining worker gives back its tasks, so they can be offered
// again immediately.
type Return struct {
	Job   CID   `cbor:"1,keyasint"`
	Tasks []Key `cbor:"2,keyasint"`
	// Unreached lists, for a task with ranks, the nodes that did not answer the requests for their seats.
	Unreached []peer.ID `cbor:"60,keyasint,omitempty"`
	// Exit says why the replica of a service has ended, unless it was stopped on purpose.
	Exit *Failure `cbor:"70,keyasint,omitempty"`
	// Superseded means that a coordinator has stopped the runs in favor of others.
	Superseded bool `cbor:"90,keyasint,omitempty"`
	// Preempted means that the runs gave way to other work; see Policy.Preemptible.
	Preempted bool `cbor:"130,keyasint,omitempty"`
	Folded
}

// Message is a one-way message of JobProtocol.
type Message interface {
	kind() byte
	bounded() bool
}

func (*Offer) kind() byte    { return 1 }
func (*Bid) kind() byte      { return 2 }
func (*Award) kind() byte    { return 3 }
func (*Ping) kind() byte     { return 4 }
func (*Done) kind() byte     { return 5 }
func (*Ack) kind() byte      { return 6 }
func (*Announce) kind() byte { return 7 }
func (*Steal) kind() byte    { return 8 }
func (*Loot) kind() byte     { return 9 }
func (*Stolen) kind() byte   { return 10 }
func (*Release) kind() byte  { return 11 }
func (*Return) kind() byte   { return 13 } // 12 is retired

// MessageName returns a display name for the kind of an encoded message, which is its first byte.
// It returns "" for an unknown kind.
func MessageName(kind byte) string {
	names := [...]string{
		1: "offer", 2: "bid", 3: "award", 4: "ping", 5: "done", 6: "ack", 7: "announce", 8: "steal", 9: "loot", 10: "stolen", 11: "release",
		13: "return", 14: "seat",
	}
	if int(kind) < len(names) {
		return names[kind]
	}
	return ""
}

// EncodeMessage encodes m, prefixed by a byte that identifies its kind.
func EncodeMessage(m Message) []byte { return encodeAsIs(fold(m)) }

// encodeAsIs encodes m without folding its tasks into spans.
func encodeAsIs(m Message) []byte {
	if d, ok := m.(*Done); ok {
		m = d.splitFacts()
	}
	return append([]byte{m.kind()}, Encode(m)...)
}

// DecodeMessage reverses EncodeMessage and checks the message's bounds. It does not verify
// signatures, since signed data has its own types.
func DecodeMessage(b []byte) (Message, error) {
	if len(b) == 0 {
		return nil, errors.New("decoding a message: it is empty")
	}
	var m Message
	for _, known := range []Message{
		&Offer{}, &Bid{}, &Award{}, &Ping{}, &Done{}, &Ack{}, &Announce{}, &Steal{}, &Loot{}, &Stolen{}, &Release{}, &Return{}, &Seat{},
	} {
		if known.kind() == b[0] {
			m = known
		}
	}
	if m == nil {
		return nil, fmt.Errorf("decoding a message: unknown kind %d", b[0])
	}
	if err := DecodeMessageInto(b[1:], m); err != nil {
		return nil, err
	}
	if unfold(m) != nil || !m.bounded() {
		return nil, fmt.Errorf("decoding a %T: %w", m, ErrBounds)
	}
	if d, ok := m.(*Done); ok {
		d.joinFacts()
	}
	return m, nil
}
