package protocol

import "time"

// Limits on everything that a peer may send. A message that exceeds them is rejected before it is
// used.
const (
	// MaxMessage limits one framed message. A full batch of 64 receipts with inline results of 4
	// KiB takes 300 KiB. A ledger reply is truncated to fit.
	MaxMessage = 2 << 20
	// MaxManifest limits an encoded manifest, which has no per-task data.
	MaxManifest = 1 << 20
	// MaxBlock limits a block. UnixFS chunks are 1 MiB, and inner nodes are smaller.
	MaxBlock = 2 << 20
	// MaxSent limits the bytes of the blocks sent inline with a request. On a 10 Mbit/s link they
	// take as long as the round trip that they save.
	MaxSent = 128 << 10
	// MaxPatience limits how long a receiver may delay a response.
	MaxPatience = time.Second
	// MaxInline is the size of the largest result that is sent inside its receipt, which saves a
	// block transfer.
	MaxInline = 4 << 10
	// MaxReceiptBatch is the number of receipts that one signature covers. Ed25519 takes 36 us to
	// sign and 77 us to verify, and a hash takes 1 us.
	MaxReceiptBatch = 64
	// MaxTail limits the tail of a task's log in a failure.
	MaxTail = 4 << 10
	// MaxText limits names, reasons and error messages.
	MaxText = 8 << 10
	// MaxName limits the names of jobs, stages and functions.
	MaxName = 256
	// MaxTasks limits the tasks of one stage. An Announce has one bit for each.
	MaxTasks = 1 << 17
	// MaxOnce limits the tasks per stage of an at-most-once job, because its coordinators poll
	// every task continuously.
	MaxOnce = 512
	// MaxAcks limits the acknowledgments in one message.
	MaxAcks = 1024
	// MaxCounters limits the counters of one task, and MaxCounterName the bytes in each name, so
	// that a receipt fits in MaxTail.
	MaxCounters    = 24
	MaxCounterName = 64
	// MaxStages limits the stages of one job. An iterative algorithm needs about three per
	// iteration.
	MaxStages = 256
	// MaxFuncs limits the functions that a node advertises or a stage requires.
	MaxFuncs = 64
	// MaxParents limits the stages that one stage reads.
	MaxParents = 64
	// MaxSteps limits the programs in a stage's pipeline.
	MaxSteps = 32
	// MaxArgs limits the arguments of a function or operation, in bytes.
	MaxArgs = 64 << 10
	// MaxPartitions limits the partitions of a shuffle.
	MaxPartitions = 4096
	// MaxCopies limits the replication factor of a job.
	MaxCopies = 16
	// MaxOfferBatch limits the tasks in one offer. It matches the number of short tasks that are
	// queued ahead for a slot.
	MaxOfferBatch = 512
	// MaxOfferInputs limits the input blocks listed in an offer.
	MaxOfferInputs = 16
	// MaxFanIn is the number of shuffle files that a reduce task reads when there is no combiner to
	// justify the extra copies of a merge tree.
	MaxFanIn = 512
	// MaxInputs limits the inputs of a job or an award.
	MaxInputs = 4096
	// MaxBytes limits a job's declared input size to an exbibyte, so that arithmetic on it cannot
	// overflow.
	MaxBytes = 1 << 60
	// MaxFiles limits the files that are shipped with a program.
	MaxFiles = 256
	// MaxClaims limits the tasks that one ping may claim.
	MaxClaims = 8192
	// MaxFacts limits the facts of one job in one message.
	MaxFacts = 4096
	// MaxRoots limits the DAGs in one Hold or Held. A job's inputs and the rest of its closure fit.
	MaxRoots = 2 * MaxInputs
	// MaxPriority limits the absolute value of a job's priority.
	MaxPriority = 100
	// MaxCores limits the slots of a node and of one task.
	MaxCores = 4096
	// MaxLabels limits the labels that a node has or a job requires.
	MaxLabels = 64
	// MaxFileName limits the file name of a split, as Linux does, so that a page of splits fits in
	// a block.
	MaxFileName = 4 << 10
	// MaxEnv limits the number of a job's environment variables, and MaxEnvBytes their total size.
	MaxEnv      = 256
	MaxEnvBytes = 64 << 10
	// MaxRetries limits how often a task may fail because of its host.
	MaxRetries = 100
	// MaxEstimate limits a peer's time estimates. Anything longer is equivalent to never.
	MaxEstimate = 30 * 24 * time.Hour
	// MaxStory limits the events that a coordinator keeps in a job's history, and MaxStoryPage the
	// events in one response.
	MaxStory     = 4096
	MaxStoryPage = 1024
	// MaxItems limits the CBOR items in one message. Each item may decode to hundreds of bytes,
	// however short it is, so a full frame of empty elements would take a gigabyte before its
	// length could be checked. An award with MaxInputs inputs has 80,000 items.
	MaxItems = 1 << 17
	// MaxList limits each list in a message during decoding. It is twice the length of the longest
	// valid list.
	MaxList = 1 << 14
	// MaxJobsListed limits the jobs in one response, and MaxRuns the task runs.
	MaxJobsListed = 500
	MaxRuns       = 4096
	// MaxFind limits the DAGs in one Find.
	MaxFind = 256
	// MaxLent limits the nodes that a region lends in one response.
	MaxLent = 32
	// MaxBorrowed is the number of connections that a node keeps for workers of other regions. Their heartbeats then
	// number about 4,000 a second.
	MaxBorrowed = 1024
	// MaxChosen limits the nodes on which an at-most-once job may run. It allows a whole region.
	MaxChosen = 256
	// MaxSources limits the sources in one Hold. A whole region may have the content.
	MaxSources = 256
)

// Constants of the job protocol. Peers must agree on its timing.
const (
	// DefaultCopies is the replication factor of data that a job cannot recompute: its manifest,
	// programs, inputs and result.
	DefaultCopies = 3
	// IntermediateCopies is the replication factor of data that can be recomputed from lineage,
	// where a copy is cheaper than recomputing.
	IntermediateCopies = 2
	// MergeArity is the fan-in of the merge tree.
	MergeArity = 8
	// ConcatWidth is the fan-in of the tree that joins a stage's results into one file. It is half
	// the number of links in a UnixFS node.
	ConcatWidth = 512
	// OfferFanout is the number of nodes that receive one offer. Four fresh bids are better than
	// any amount of gossip.
	OfferFanout = 4
	// PingEvery is the heartbeat interval between a worker and a coordinator, or two coordinators.
	// A heartbeat also lists the sender's tasks.
	PingEvery = 250 * time.Millisecond
	// ClaimTTL is the lifetime of a claim. It allows for eight lost pings.
	ClaimTTL = 2 * time.Second
	// Grace is how long work that cannot be repeated waits for a node that is out of reach, unless that
	// node is known to have stopped. It covers an outage of a minute and the time to reconnect.
	Grace = 70 * time.Second
	// RankWait is how long a coordinator waits for those that rank before it.
	RankWait = time.Second
	// DigestEvery is how often a node announces what it has of a job to the job's current
	// coordinators.
	DigestEvery = 5 * time.Second
	// DoneFlush is how long a worker with queued tasks delays a receipt, so that later receipts can
	// share its signature and messages. A worker queues more tasks than it finishes in this time.
	// A crash loses the delayed receipts, and their tasks run again.
	DoneFlush = 20 * time.Millisecond
	// AckEvery is how long a coordinator batches acknowledgments.
	AckEvery = 100 * time.Millisecond
	// RunFor is the default limit on a job's run time, and KeepFor is how long its result is
	// retained after that.
	RunFor  = 24 * time.Hour
	KeepFor = 7 * 24 * time.Hour
	// MaxLife limits their sum, because every node that learns of a job remembers it for that long.
	MaxLife = 366 * 24 * time.Hour
)

// Protocol IDs. The number is the major version, and peers can communicate only if they share one.
const (
	// JobProtocol carries the one-way job messages. See Message.
	JobProtocol = "/meshnode/job/3"
	// LastingLoadProtocol has no streams. A node lists it once it keeps an idle member's load report.
	LastingLoadProtocol = "/meshnode/load/1"
	// MarkProtocol distributes the members' marks.
	MarkProtocol = "/meshnode/mark/1"
	// PeopleProtocol distributes the records of which person owns which node.
	PeopleProtocol = "/meshnode/people/1"
	// AccessProtocol carries SSH to a running script.
	AccessProtocol = "/meshnode/access/1"
	// CallProtocol carries one RPC on each stream.
	CallProtocol = "/meshnode/call/1"
	// CallProtocol2 carries many RPCs on one stream.
	CallProtocol2 = "/meshnode/call/2"
	// BlockProtocol transfers blocks.
	BlockProtocol = "/meshnode/block/1"
	// GossipProtocol carries the packets and streams of the failure detector.
	GossipProtocol = "/meshnode/swim/1"
	// RegionProtocol carries messages between the regions of a mesh.
	RegionProtocol = "/meshnode/region/1"
	// ReachProtocol asks a member to dial the caller back.
	ReachProtocol = "/meshnode/reach/1"
	// RouteProtocol asks a member whether it can relay to another.
	RouteProtocol = "/meshnode/route/1"
	// RollProtocol tells a member this node's boot ID, to detect duplicate identities.
	RollProtocol = "/meshnode/roll/1"
	// RemovalProtocol distributes removals from the mesh.
	RemovalProtocol = "/meshnode/removal/1"
	// PoolProtocol2 carries pool calls and their replies, and PipeProtocol2 a byte stream between two programs.
	// Their streams can continue on a new connection.
	PoolProtocol2 = "/meshnode/pool/2"
	PipeProtocol2 = "/meshnode/pipe/2"
	// DHTPrefix is the prefix of the Kademlia protocol, so that a mesh never
	// mixes with the public network.
	DHTPrefix = "/meshnode"
)
