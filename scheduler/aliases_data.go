package scheduler

import (
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/placement"
	"github.com/meshnode/meshnode/scheduler/internal/quorum"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
	"github.com/meshnode/meshnode/scheduler/internal/repair"
)

// This file exports the machines that manage data. Packages rendezvous, placement, repair and quorum have their code.

type (
	// Keeping computes the replicas of all buckets.
	Keeping = rendezvous.Keeping
	// Capacities holds the sizes of the stores that can keep segments.
	Capacities = rendezvous.Capacities
)

// SegmentBuckets is the number of buckets of pieces.
const SegmentBuckets = rendezvous.SegmentBuckets

// Keepers returns the members in rank order for a bucket.
func Keepers(bucket int, members []peer.ID) []peer.ID {
	return rendezvous.Keepers(bucket, members)
}

// KeepKey returns the placement key of a bucket.
func KeepKey(bucket int) string { return rendezvous.KeepKey(bucket) }

// NewKeeping returns a Keeping with an empty cache.
func NewKeeping() *Keeping { return rendezvous.NewKeeping() }

// Rank orders members by their rendezvous hash with key, highest first (Thaler and Ravishankar, "Using name-
// based mappings to increase hit rates", 1998).
func Rank(key string, members []peer.ID) []peer.ID { return rendezvous.Rank(key, members) }

// Stewards returns the coordinators of a job, in rank order.
func Stewards(job protocol.CID, copies int, members []peer.ID) []peer.ID {
	return rendezvous.Stewards(job, copies, members)
}

// Portables is a set of nodes that rank after all others. It may be nil.
type Portables = rendezvous.Portables

// SegmentBucket returns the bucket of a piece.
func SegmentBucket(piece protocol.CID) int { return rendezvous.SegmentBucket(piece) }

// SegmentKey returns the placement key of a bucket of pieces.
func SegmentKey(bucket int) string { return rendezvous.SegmentKey(bucket) }

// SegmentBucketOf reverses SegmentKey.
func SegmentBucketOf(key string) (bucket int, ok bool) { return rendezvous.SegmentBucketOf(key) }

type (
	// Commit makes a submitted job independent of its submitter, in three steps.
	Commit = placement.Commit
	// Hedge sends the same request to nodes in order until enough have succeeded.
	Hedge = placement.Hedge
	// Placement copies DAGs or single blocks to enough live nodes and verifies the copies.
	Placement = placement.Placement
	// Made lists the copies that a node made for a placement.
	Made = placement.Made
	// Placed is the outcome of a placement.
	Placed = placement.Placed
	// Settlement decides when a job may be recorded as final: when enough live nodes hold each block of its result,
	// together with the receipt that identifies it (rules R2 and R5).
	Settlement = placement.Settlement
)

// NewCommit returns the commit of a job on node self, which must have the manifest.
func NewCommit(job protocol.CID, roots []protocol.CID, want int, self peer.ID, alive, storing []peer.ID) *Commit {
	return placement.NewCommit(job, roots, want, self, alive, storing)
}

// CommitRound commits a small job in one round, in which each request carries all of the job.
type CommitRound = placement.CommitRound

// NewCommitRound returns the commit of a small job on node self, with want copies on the storing nodes.
func NewCommitRound(job protocol.CID, want int, self peer.ID, storing []peer.ID) *CommitRound {
	return placement.NewCommitRound(job, want, self, storing)
}

// NewHedge returns a Hedge that needs want successes from targets, which it asks in order.
func NewHedge(want int, targets []peer.ID, most int) *Hedge {
	return placement.NewHedge(want, targets, most)
}

// NewPlacement returns a placement of roots on want nodes.
func NewPlacement(key string, roots []protocol.CID, want int, alive, storing []peer.ID) *Placement {
	return placement.NewPlacement(key, roots, want, alive, storing)
}

// NewJoining returns a placement of single blocks, without their descendants.
func NewJoining(key string, blocks []protocol.CID, want int, alive, storing []peer.ID) *Placement {
	return placement.NewJoining(key, blocks, want, alive, storing)
}

// NewGathering returns a placement of DAGs whose blocks may be spread over several nodes.
func NewGathering(key string, roots []protocol.CID, want int, alive, storing []peer.ID) *Placement {
	return placement.NewGathering(key, roots, want, alive, storing)
}

// NewSettlement returns the settlement of a job's parts, and of the blocks in last that link them, on want
// nodes.
func NewSettlement(job protocol.CID, parts, last []protocol.CID, want int, alive, storing []peer.ID) *Settlement {
	return placement.NewSettlement(job, parts, last, want, alive, storing)
}

type (
	// ItemKind says what it means to hold an item.
	ItemKind = repair.ItemKind
	// Item is the desired state of one piece of data.
	Item = repair.Item
	// Survey lists the items of a group with their holders.
	Survey = repair.Survey
	// RepairPlacement asks for roots of one class to be held by Target members.
	RepairPlacement = repair.RepairPlacement
	// RepairConfig configures a Repair.
	RepairConfig = repair.RepairConfig
	// RepairPriority separates urgent repairs from routine ones, so that they can run concurrently.
	RepairPriority = repair.RepairPriority
	// RepairGroup is a set of items that share a placement key, such as the pins of a bucket or the data of a job.
	RepairGroup = repair.RepairGroup
	// Repair decides which copies to make.
	Repair = repair.Repair
)

// The kinds of items, the default grace, and the priorities of a repair.
const (
	ItemDAG        = repair.ItemDAG
	ItemBlock      = repair.ItemBlock
	ItemLedger     = repair.ItemLedger
	RepairGrace    = repair.RepairGrace
	PortableGrace  = repair.PortableGrace
	RepairLastCopy = repair.RepairLastCopy
	RepairRoutine  = repair.RepairRoutine
)

// NewRepair returns a Repair without members or groups.
func NewRepair(now time.Time, cfg RepairConfig) *Repair { return repair.NewRepair(now, cfg) }

// AddShortage returns the sum of two counts, with the lower number of copies.
func AddShortage(a, b protocol.Short) protocol.Short { return repair.AddShortage(a, b) }

type (
	// Change computes the new value of an entry, or its deletion, from the current entry, which is nil for a new
	// name.
	Change = quorum.Change
	// Access reads or changes one entry through a quorum of its replicas.
	Access = quorum.Access
	// Promises is the Paxos acceptor state of a replica: for each name, the ballot below which it rejects writes.
	Promises = quorum.Promises
)

// The questions of an Access.
const (
	AskLook    = quorum.AskLook
	AskPromise = quorum.AskPromise
	AskAccept  = quorum.AskAccept
	AskCopy    = quorum.AskCopy
	AskFree    = quorum.AskFree
	AskConsult = quorum.AskConsult
	AskMirror  = quorum.AskMirror
)

// PromiseFor is how long a node must wait after losing its promises.
const PromiseFor = quorum.PromiseFor

// Errors returned by the Result method of an Access.
var (
	// ErrNotReached reports that too few replicas of an entry responded.
	ErrNotReached = quorum.ErrNotReached
	// ErrNotSure reports that too few replicas acknowledged a write.
	ErrNotSure = quorum.ErrNotSure
	// ErrIncomplete reports that no replica has the entry, and that none has a complete copy of its bucket, so the
	// entry may exist elsewhere.
	ErrIncomplete = quorum.ErrIncomplete
)

// NewAccess returns an access by node self to the named entry.
func NewAccess(
	name protocol.EntryName, copies int, self peer.ID, ranked []peer.ID, change Change,
	sign func(*protocol.Entry) (protocol.Signed, error), clock func() time.Time, rnd *rand.Rand,
) *Access {
	return quorum.NewAccess(name, copies, self, ranked, change, sign, clock, rnd)
}

// NewPromises returns an empty set of promises.
func NewPromises() *Promises { return quorum.NewPromises() }
