package checkup

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/feature/actors"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Reach states whether other members can connect to this node.
type Reach string

const (
	ReachUnknown Reach = "" // no member has tried yet
	ReachPublic  Reach = "public"
	ReachPrivate Reach = "private" // behind a NAT or firewall that blocks inbound connections
)

// Facts are the inputs to the checks of a running node.
type Facts struct {
	Now       time.Time
	Self      peer.ID
	Mesh      mesh.Health
	Version   string // version of this node
	Reach     Reach
	Clocks    []time.Duration // offsets of the members' clocks, sorted; positive means ahead
	Future    Future
	Store     Store
	Resources Resources
	GPUs      []protocol.GPU
	GPUError  error                // why others are not offered
	Exec      bool                 // native commands are allowed without a sandbox
	Sandbox   *sandbox.Description // nil unless they are confined
	Guards    subprocess.Guards
	Layers    sandbox.Layers
	NoLayers  error // why the system cannot confine commands
	NoMounts  error // why commands cannot mount the shared tree
	NoImages  error // why they cannot run in images
	Waiting   []Waiting
	Lasting   []protocol.JobState // the services and schedules
	Actors    []actors.Outage
	Refused   map[string]int64 // rejected messages, by cause
	Short     api.Short
	Pause     *api.Pause // of this node, or nil
	Peers     []api.Peer

	Driver        []Finding // see DriverTrial
	NoRankNetwork error     // why ranks cannot have a private network

	Cgroups   *cgroup.Tree // nil unless scripts get cgroups
	NoCgroups error        // why a delegated cgroup cannot be used

	Ownership   api.Ownership
	SharedDisks [][]peer.ID // see cluster.Cluster

	Exposure       api.Exposure
	Voters         api.Voters
	PortableActors []string // the durable actors whose majority needs a portable node
}

// Findings runs all checks.
func (f Facts) Findings() []Finding {
	runsCommands := f.Exec || f.Sandbox != nil
	return slices.Concat(
		identities(f.Mesh), peers(f.Mesh, f.Now), regions(f.Mesh), links(f.Mesh), admission(f.Mesh, f.Now), timing(f.Mesh),
		port(f.Mesh, f.Reach), clock(f.Now, f.Clocks), future(f.Future), versions(f.Mesh, f.Version),
		certificate(f.Mesh.Until, f.Mesh.Roles, f.Now), members(f.Mesh),
		space(f.Store), copies(f.Short, len(groupPeers(f.Mesh).lost)), files(f.Store), slots(f.Resources), memory(f.Resources),
		gpus(f.GPUs, f.GPUError), f.Driver, pauses(f.Pause, f.Peers), confinement(f.Sandbox), isolation(f.Exec, f.Guards),
		enforcement(runsCommands, f.Cgroups.GroupProcesses(), f.NoCgroups), mounts(runsCommands, f.NoMounts), ranks(runsCommands, f.NoRankNetwork),
		images(runsCommands, f.NoImages), kernel(f.Layers, f.NoLayers), jobs(f.waitingWithNames()), lasting(f.Lasting, f.Now),
		voters(f.Voters), outages(f.Actors, f.Mesh), portables(f.Exposure, f.PortableActors), refused(f.Refused),
		sharedDisks(f.SharedDisks, f.Peers), owner(f.Ownership, f.Self),
	)
}
