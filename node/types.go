package node

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/protocol"
)

// Status is a node's account of itself.
type Status struct {
	ID       peer.ID  `json:"id"`
	Name     string   `json:"name"`
	Dir      string   `json:"dir"`
	Addrs    []string `json:"addrs"` // each ends in /p2p/ID
	Mesh     string   `json:"mesh"`  // the mesh's ID
	Region   string   `json:"region"`
	Regions  []Region `json:"regions"` // that it has heard of, its own first
	Roles    []string `json:"roles"`   // what the node may do, sorted
	Peers    int      `json:"peers"`   // live members other than this node, of all regions that it has heard of
	Away     int      `json:"away"`    // members of its region that are not up: dead, left or away
	Slots    int      `json:"slots"`   // tasks it runs at once
	Running  int      `json:"running"`
	Queued   int      `json:"queued"`
	Draining bool     `json:"draining"` // it takes no more work and no more copies
	Blocks   int64    `json:"blocks"`
	Bytes    int64    `json:"bytes"`     // of blocks
	Full     string   `json:"full"`      // why the disk takes nothing more; "" while it does
	Copying  *Copying `json:"copying"`   // what was written here and is only here yet; null as a rule
	RSSBytes int64    `json:"rss_bytes"` // resident memory of the process
	Version  string   `json:"version"`
	Gateway  string   `json:"gateway"` // the HTTP gateway's host and port, if there is one
	// ClockOffset is how many seconds the time that this node goes by for what
	// is absolute is ahead of its own clock: 0 unless most of its peers disagree
	// with that.
	ClockOffset float64 `json:"clock_offset"`

	// Twin is another node that runs with this one's identity, as when a folder was
	// copied; null as a rule.
	Twin *Twin `json:"twin"`

	// Health is how well the node keeps its times, as its failure detector sees
	// it: 0 is well; with each step, up to 7, it gives others longer to answer
	// before it accuses them.
	Health int `json:"health"`
	// GossipBytes counts what load reports have brought in, in all.
	GossipBytes  int64        `json:"gossip_bytes"`
	Reachability Reachability `json:"reachability"`

	Refused  map[string]int64 `json:"refused"`  // what peers sent and was not taken, by Refusal
	Sent     map[string]int64 `json:"sent"`     // messages and calls to others, by kind
	Received map[string]int64 `json:"received"` // messages and calls of others, by kind

	// Traffic is what went over streams since the node started, by libp2p
	// protocol.
	Traffic map[string]Traffic `json:"traffic"`
}

// Twin is a node that runs with the identity of another one.
type Twin struct {
	Name  string   `json:"name"`
	Addrs []string `json:"addrs"`
}

// Traffic is what a node and the others said to each other by one libp2p
// protocol, without what encryption, the muxer and TCP add.
type Traffic = mesh.Traffic

// PeerState is what a node believes of a member.
type PeerState string

const (
	Alive   PeerState = "alive"
	Suspect PeerState = "suspect" // see Peer.Doubt
	Dead    PeerState = "dead"
	Left    PeerState = "left" // said so
	Away    PeerState = "away" // is not up, and went before this node started, or some time ago
	// Older members run an earlier release, which does not mix with this one: they are
	// their own half of the mesh until they are updated.
	Older PeerState = "older"
)

// Peer is a member of the mesh as this node sees it.
type Peer struct {
	ID      peer.ID   `json:"id"`
	Name    string    `json:"name"`
	State   PeerState `json:"state"`
	Self    bool      `json:"self"`
	Addrs   []string  `json:"addrs"` // each ends in /p2p/ID
	Slots   int       `json:"slots"`
	Load    float64   `json:"load"` // running plus queued tasks over slots
	Version string    `json:"version"`
	Labels  []string  `json:"labels"` // that jobs may demand, as far as this node knows

	// Doubt says why one is suspect: "connection" when this node cannot reach
	// it, and gives it nothing to do; "probes" when it did not answer the
	// failure detector of some member, and may yet.
	Doubt   string `json:"doubt"`
	Running int    `json:"running"` // tasks, as it last said; so are all that follow
	Queued  int    `json:"queued"`
	// Memory is how many bytes tasks may be promised, FreeMemory how many of
	// them are not.
	Memory     int64                  `json:"memory"`
	FreeMemory int64                  `json:"free_memory"`
	FreeDisk   int64                  `json:"free_disk"`
	Blocks     int64                  `json:"blocks"` // that it stores
	Bytes      int64                  `json:"bytes"`  // of blocks
	Kinds      []protocol.ProgramKind `json:"kinds"`  // of programs that it runs
	Funcs      []string               `json:"funcs"`
	Latency    float64                `json:"latency"` // seconds of a round trip, smoothed; 0 until it is known
	Region     string                 `json:"region"`
	Boot       uint64                 `json:"-"` // tells this start of it from others
	// Draining says that it takes no more work and no more copies.
	Draining bool `json:"draining"`
	// LastSeen is when it was last heard of; null for members of other regions.
	LastSeen  *time.Time `json:"last_seen"`
	Conns     int        `json:"conns"`     // connections to it that stand
	Since     time.Time  `json:"since"`     // when State became what it is
	Turned    time.Time  `json:"turned"`    // when it became alive, or ceased to be
	Suspected int        `json:"suspected"` // how often this node began to suspect it, while it remembers it
	Died      int        `json:"died"`      // how often the failure detector gave it up, the same
}

// Added is what came of adding a file or folder.
type Added struct {
	CID    protocol.CID `json:"cid"`
	Bytes  int64        `json:"bytes"`
	Files  int          `json:"files"`
	Copies int          `json:"copies"` // nodes that hold every block
	// CopiesWanted is how many there are to be: fewer are made while nodes have no room.
	CopiesWanted int `json:"copies_wanted"`
	// LinksLeft is how many symbolic links were left out, since they lead out of the
	// folder.
	LinksLeft int `json:"links_left,omitempty"`
	// Until is when it is let go without anybody saying so, if it was added for a time.
	Until time.Time `json:"until,omitzero"`
}

// ProgramSpec is a program as its user names it.
type ProgramSpec struct {
	Kind    protocol.ProgramKind `json:"kind"`
	Path    string               `json:"path,omitempty"`    // of a .wasm or .go file
	Command string               `json:"command,omitempty"` // exec
	// Errands says that an exec program reads errands, each a command with what
	// that gets (see internal/exec/errand), and gives their reports. Command is what
	// people know them by.
	Errands bool   `json:"errands,omitempty"`
	Func    string `json:"func,omitempty"` // func; of op, the operation's name
	Args    Args   `json:"args,omitempty"` // func, op: handed to it; of op, a JSON object
}

// JobSpec describes a job to submit: by its stages or, for one of the map and
// reduce kind, by Map, Reduce, Combine, Inputs and Partitions. The zero value of
// an optional field means its default.
type JobSpec struct {
	Name    string       `json:"name,omitempty"`
	Stages  []StageSpec  `json:"stages,omitempty"` // the last one gives the result
	Map     ProgramSpec  `json:"map,omitzero"`
	Reduce  *ProgramSpec `json:"reduce,omitempty"`
	Combine *ProgramSpec `json:"combine,omitempty"`
	// Inputs are paths on this node or CIDs; a folder means every file under
	// it, in byte order of their paths.
	Inputs []string `json:"inputs,omitempty"`
	Files  []string `json:"files,omitempty"` // paths on this node, laid in each task's folder
	// AsTheyAre has files whose names end in .gz, .zst or .bz2 be read packed, not
	// unpacked.
	AsTheyAre bool `json:"as_they_are,omitempty"`
	// Whole has Map read each file as it is, in a task of its own. Otherwise it reads
	// text (see StageSpec.Text); CSV is that of StageSpec.
	Whole      bool          `json:"whole,omitempty"`
	CSV        bool          `json:"csv,omitempty"`
	Partitions int           `json:"partitions,omitempty"` // of the reduce; 1
	Split      int64         `json:"split,omitempty"`      // bytes; what suits the inputs and the mesh
	Timeout    time.Duration `json:"timeout,omitempty"`    // of one task; 1 h
	Memory     int64         `json:"memory,omitempty"`     // bytes of one task; 1 GiB, or what Require asks for if that is more
	LogLimit   int64         `json:"log_limit,omitempty"`  // bytes of one task's log kept; 1 MiB
	Output     int64         `json:"output,omitempty"`     // bytes one task may print; 4 GiB
	Copies     int           `json:"copies,omitempty"`     // replication factor; 3
	// Mode says what two different results of one task mean. By default wasm
	// programs are strict, since they are deterministic; of the others only the
	// submitter knows.
	Mode    protocol.Mode    `json:"mode,omitempty"`
	Policy  protocol.Policy  `json:"policy,omitzero"`
	Require protocol.Require `json:"require,omitzero"` // of the nodes that run its programs
	// Env are environment variables of its programs, NAME=VALUE. Names that
	// begin with MESHNODE_ are kept for what the mesh tells a task.
	Env    []string      `json:"env,omitempty"`
	Expire time.Duration `json:"expire,omitempty"` // how long it may run; 24 h
	Keep   time.Duration `json:"keep,omitempty"`   // how long the result is kept after that; 7 days
}

// JobStatus is how far a job is.
type JobStatus struct {
	Job        protocol.CID    `json:"job"`
	Name       string          `json:"name"`
	State      protocol.State  `json:"state"`
	Total      int             `json:"total"` // tasks of all stages
	Done       int             `json:"done"`
	Running    int             `json:"running"`
	Queued     int             `json:"queued"`
	Executions int             `json:"executions"` // runs of tasks, repeats included
	Root       protocol.CID    `json:"root"`
	Stewards   []peer.ID       `json:"stewards"` // in rank order
	Workers    map[peer.ID]int `json:"workers"`  // tasks done
	Started    *time.Time      `json:"started"`  // null until it is known
	Finished   *time.Time      `json:"finished"`
	Error      string          `json:"error"`

	Submitter  peer.ID `json:"submitter"`
	Copies     int     `json:"copies"` // with which it runs
	InputBytes int64   `json:"input_bytes"`
	BytesDone  int64   `json:"bytes_done"` // of the input, estimated
	Parts      int     `json:"parts"`      // files that the root joins
	Waiting    string  `json:"waiting"`    // why nothing runs, if that is so

	Policy     protocol.Policy `json:"policy"`     // with its defaults spelt out
	RunUntil   *time.Time      `json:"run_until"`  // when it is given up; null until it is known
	Region     string          `json:"region"`     // whose members look after it
	Shards     int             `json:"shards"`     // groups of tasks that are looked after together: 1
	Ambiguous  bool            `json:"ambiguous"`  // a task gave different results; the lowest root counts
	Distrusted []peer.ID       `json:"distrusted"` // outvoted: their results of this job do not count

	CopiesWanted int              `json:"copies_wanted"` // that its submitter asked for; 0 until it is known
	Mode         protocol.Mode    `json:"mode"`
	Require      protocol.Require `json:"require"` // of the nodes that run its programs; empty in lists of jobs
	// Commands says that its tasks are commands of meshnode each. What each of them
	// gives is a report: what it printed, how it ended, and files.
	Commands bool `json:"commands"`
	// CommandsFailed is how many of these commands failed, so far: their tasks did not.
	CommandsFailed int `json:"commands_failed"`
}

// LogEntry is the log of one run of a task.
type LogEntry struct {
	Task   string        `json:"task"` // stage/index
	Stage  string        `json:"stage"`
	Worker peer.ID       `json:"worker"`
	Took   time.Duration `json:"took_ns"`
	Failed string        `json:"failed"` // why, if it did
	Log    string        `json:"log"`    // standard error, or its end for a failed run
	// CommandsFailed is how many of the run's commands failed, of a job of meshnode each;
	// the log says how.
	CommandsFailed int `json:"commands_failed"`
}

// InviteOptions narrow an invitation. The zero value means the defaults.
type InviteOptions struct {
	// Roles of the joiner: submit, work, store, admin. All of them.
	Roles []string `json:"roles,omitempty"`
	// For is how long the token may be used. 24 h.
	For time.Duration `json:"for,omitempty"`
	// Nodes is how many nodes the token lets in. 1.
	Nodes int `json:"nodes,omitempty"`
}
