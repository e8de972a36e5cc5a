package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// PeerState is the state of a member as one node sees it.
type PeerState string

// The states of a member.
const (
	Alive   PeerState = "alive"
	Suspect PeerState = "suspect" // see Peer.Doubt
	Dead    PeerState = "dead"
	Left    PeerState = "left" // announced its departure
	Away    PeerState = "away" // offline since before this node started, or for some time
	// Older members run an earlier release that cannot work with this one. They form their own
	// half of the mesh until they are updated.
	Older PeerState = "older"
)

// doubtProbes is the Doubt of a member that missed a probe.
const doubtProbes = "probes"

// Peer is a member of the mesh as this node sees it.
type Peer struct {
	ID      peer.ID   `json:"id"`
	Name    string    `json:"name"`
	State   PeerState `json:"state"`
	Self    bool      `json:"self"`
	Addrs   []string  `json:"addrs"` // each ends in /p2p/ID
	Slots   int       `json:"slots"`
	Load    float64   `json:"load"` // running and queued tasks, divided by slots
	Version string    `json:"version"`
	Labels  []string  `json:"labels"` // labels that jobs may require, as far as this node knows them
	// Platform lists the automatic labels, os=NAME and arch=NAME, which jobs may require too.
	Platform []string `json:"platform"`
	// Capabilities lists the automatic labels that say which features the member's release has.
	Capabilities []string `json:"capabilities,omitempty"`
	// GPUs and Resources are what the member offers to tasks. For a member that is offline, they are
	// what it last reported.
	GPUs      []GPU      `json:"gpus"`
	Resources []Resource `json:"resources"`

	// Doubt explains why the member is suspect. "connection" means that this node cannot reach it
	// and assigns it no work. "probes" means that it has not answered some member's failure
	// detector, but still may.
	Doubt string `json:"doubt"`

	// Running and the load figures after it are the values that the member last reported.
	Running int `json:"running"` // tasks
	Queued  int `json:"queued"`
	// Memory is the number of bytes that tasks may reserve, and FreeMemory is the unreserved part.
	Memory     int64                  `json:"memory"`
	FreeMemory int64                  `json:"free_memory"`
	FreeDisk   int64                  `json:"free_disk"`
	Blocks     int64                  `json:"blocks"` // number of stored blocks
	Bytes      int64                  `json:"bytes"`  // size of the stored blocks
	Kinds      []protocol.ProgramKind `json:"kinds"`  // kinds of programs that the member runs
	Funcs      []string               `json:"funcs"`
	Latency    float64                `json:"latency"`        // smoothed round trip in seconds; 0 if unknown
	Rate       int64                  `json:"rate,omitempty"` // of recent block transfers, in bytes per second
	Region     string                 `json:"region"`
	Boot       uint64                 `json:"-"` // distinguishes this start of the member from others
	// Sandbox reports that the member confines native commands, and SandboxNetwork that it lets them
	// use the network on request.
	Sandbox        bool `json:"sandbox"`
	SandboxNetwork bool `json:"sandbox_network"`
	// Draining reports that the member accepts no more work and no more copies.
	Draining bool `json:"draining"`
	// Paused reports that the member runs no tasks for now, but still stores data.
	Paused bool `json:"paused"`
	// NoWork reports that the member lacks the role work, and so never runs tasks.
	NoWork bool `json:"no_work,omitempty"`
	// Portable reports that the member may sleep or leave at any time, as a laptop does.
	Portable bool `json:"portable"`
	// Person is the member's owner, if it has one.
	Person string `json:"person,omitempty"`
	// LastSeen is the time of the last contact. It is nil for members of other regions.
	LastSeen *time.Time `json:"last_seen"`
	Conns    int        `json:"conns"` // open connections to the member
	Link     Link       `json:"link"`
	Since    time.Time  `json:"since"`  // when State last changed
	Turned   time.Time  `json:"turned"` // when the member last became, or stopped being, alive
	// Suspected counts how often this node began to suspect the member, and Died how often the
	// failure detector declared it dead. Both last as long as this node remembers the member.
	Suspected int `json:"suspected"`
	Died      int `json:"died"`
}

// LinkKind says how a connection to a member is made.
type LinkKind string

// The kinds of links.
const (
	LinkNone    LinkKind = "none" // there is no connection
	LinkDirect  LinkKind = "direct"
	LinkRelayed LinkKind = "relayed" // through another member
	LinkProxied LinkKind = "proxied" // this node dialed it through an HTTP or SOCKS proxy
)

// Link describes this node's connection to a member.
type Link struct {
	Kind   LinkKind  `json:"kind"`
	Relays []peer.ID `json:"relays,omitempty"` // nearest first, as far as this node can see
	Proxy  string    `json:"proxy,omitempty"`  // HOST:PORT
	Cause  string    `json:"cause,omitempty"`  // why the last dial failed, if there is no connection
}

// GPU is a member's device, and the part of it that tasks and pool workers have reserved.
type GPU struct {
	ID         string `json:"id"` // as in CUDA_VISIBLE_DEVICES
	Name       string `json:"name"`
	Memory     int64  `json:"memory"`      // bytes; 0 if unknown
	MilliUsed  int    `json:"milli_used"`  // thousandths of the device
	MemoryUsed int64  `json:"memory_used"` // bytes
}

// Busy reports whether any part of the device is reserved.
func (g GPU) Busy() bool { return g.MilliUsed > 0 || g.MemoryUsed > 0 }

// Resource is a member's named resource, such as a license.
type Resource struct {
	Name  string `json:"name"`
	Total int    `json:"total"`
	Used  int    `json:"used"`
}

// Live reports whether the member may be given work: it is alive, or it is suspected only because
// of missed probes while this node can still reach it.
func (p Peer) Live() bool {
	return p.State == Alive || p.State == Suspect && p.Doubt == doubtProbes
}

// InviteOptions restricts an invitation. The zero value selects the defaults.
type InviteOptions struct {
	// Roles lists the roles of the joining node: submit, work, store or admin. The default is all.
	Roles []string `json:"roles,omitempty"`
	// For is how long the token is valid. The default is 24 hours.
	For time.Duration `json:"for,omitempty"`
	// Nodes is the number of nodes that the token admits. The default is 1.
	Nodes int `json:"nodes,omitempty"`
	// Person makes the joining node ask to belong to that person. The token counts as this node's acceptance.
	Person string `json:"person,omitempty"`
	// Ephemeral admits rented machines, with only the role work. Other nodes forget one after an hour of silence.
	Ephemeral bool `json:"ephemeral,omitempty"`
}
