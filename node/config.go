package node

import (
	"fmt"
	"log/slog"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/restart"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Config configures a node. The zero value of a field selects its default.
type Config struct {
	Dir     string // holds the node's keys, blocks and temporary files; required
	Name    string // shown to users; the default is the host name
	Version string // of the program, shown to users; the default is api.Version

	Listen    []string // multiaddrs; the default is one port on all IPv4 and IPv6 addresses
	Announce  []string // additional addresses at which others reach the node: HOST:PORT or multiaddrs
	Join      string   // an invitation token; without one, a node whose Dir has no mesh founds one
	Region    string   // the default is that of the last start, else the inviter's, else "default"
	Bootstrap []string // additional addresses of members to dial, each ending in /p2p/ID
	MDNS      bool     // look for members on the local network
	NoNAT     bool     // disable reachability probes, port mapping and hole punching
	NoRelay   bool     // neither relay for other members nor use them as relays

	// The defaults of Slots and Memory stay within the limits of the process's cgroup.
	Slots     int             // tasks that run at once; the default is the number of cores
	Memory    int64           // bytes for all tasks and pool workers together; the default is 1 GiB per slot
	Labels    []string        // NAME or NAME=VALUE, which jobs may require
	AllowExec bool            // run native commands for the members of the mesh, with this user's rights
	Sandbox   *Sandbox        // run them confined instead (Linux)
	Funcs     map[string]Func // the Go functions that jobs and maps may call, by name
	Quota     int64           // the maximum bytes of blocks; 0 allows the whole disk
	// SpreadAbove is the size in bytes above which content that is written through this node is placed by
	// segment. With 0, only content that does not fit whole is.
	SpreadAbove int64

	GPUs      []protocol.GPU    // the devices that tasks may reserve; they are not detected automatically
	GPUError  error             // why devices are missing from GPUs, for Checkup
	Resources []protocol.Amount // named resources that tasks may reserve, such as licenses
	TaskDisk  int64             // the maximum bytes in a command's directory; 0 allows half of the free space

	// NoAccess keeps everyone out of the scripts that run on this node. It then gets no job with a port or
	// a shell. Its user can still enter tasks on other nodes.
	NoAccess bool

	// WhenIdle pauses the node while other programs need the CPU or the machine is on battery power.
	WhenIdle bool
	// Portable marks a node that may sleep or leave at any time, such as a laptop. The mesh then prefers
	// other nodes as coordinators and as holders of data. It is not detected automatically.
	Portable bool
	// Majority prefers waiting to duplicates. While the node reaches no majority of its region's storing members, it
	// accepts no job and starts none. Set it on all of them; docs/reference/calls.md says what it then guarantees.
	Majority bool
	// OnEvent is a shell command that gets each MeshEvent as a line of JSON on its standard input, at least once.
	OnEvent string

	Gateway  string // the address of this process's HTTP gateway, if any, as Status reports it
	SwarmKey string // a file with the key of a private IPFS network for a second host to join
	// IPFSListen is the multiaddr of that host. The default is a random port on loopback.
	IPFSListen string

	// NoCrashOutput keeps the node from calling [runtime/debug.SetCrashOutput], which would replace the program's own
	// file. The node then cannot tell that it has crashed, so a task that crashes it is never given up.
	NoCrashOutput bool

	Logger *slog.Logger // the default discards everything

	// Guests is a pool of child processes to share with other nodes in this process. A machine needs
	// only one, sized for its cores. If it is nil, the node starts and stops its own.
	Guests *subprocess.Pool
	// Mounts, if set, returns the server for the mounts of commands. It is for the module's own program, so
	// that others do not link FUSE. Any node can submit jobs with mounts.
	Mounts func(*Node, *slog.Logger) commands.Mounter
	// Restart lets scripts outlast the node's process. It is for the module's own program, which can execute itself again.
	Restart restart.Link
	// Faults connects the node to a simulated network and injects failures.
	//
	// Deprecated: Use package testnet, which sets it.
	Faults *Faults
	// Testing skips work that matters only if a mesh outlives its process: syncing blocks to disk and
	// refreshing the routing table. It also shortens delays.
	Testing bool
}

// Func is a Go function that runs as a task:
//
//	func(ctx context.Context, in io.Reader, out, log io.Writer) error
//
// It reads a split from in, and writes records to out and diagnostics to log. A non-nil error fails the task. Getenv
// and Of describe the task. See [api.Func].
type Func = api.Func

// core returns the part of c that the core needs, with its defaults.
func (c Config) core() core.Config {
	return core.Config{
		Dir: c.Dir, Name: c.Name, Version: c.Version,
		Listen: c.Listen, Announce: c.Announce, Bootstrap: c.Bootstrap, Join: c.Join, Region: c.Region,
		MDNS: c.MDNS, NoNAT: c.NoNAT, NoRelay: c.NoRelay, Portable: c.Portable, Majority: c.Majority,
		Slots: c.Slots, Memory: c.Memory, Labels: c.Labels, Funcs: c.Funcs, GPUs: c.GPUs, Resources: c.Resources,
		Quota: c.Quota, SpreadAbove: c.SpreadAbove,
		Boot: restart.Boot(c.Restart), NoCrashOutput: c.NoCrashOutput, Logger: c.Logger, Faults: c.faults(), Testing: c.Testing,
	}.WithDefaults()
}

func (c Config) validate() error {
	switch {
	case c.IPFSListen != "" && c.SwarmKey == "":
		return fmt.Errorf("%w: listening for IPFS nodes requires a swarm key", ErrInput)
	case c.TaskDisk < 0:
		return fmt.Errorf("%w: the disk space of a task must not be negative", ErrInput)
	}
	return c.core().Validate()
}

// CheckListen fails unless addr has the form /ip4/ADDRESS/tcp/PORT or /ip6/ADDRESS/tcp/PORT.
func CheckListen(addr string) error { return mesh.CheckListen(addr) }

// CheckAnnounce fails unless addr is HOST:PORT or a multiaddr such as /ip4/203.0.113.7/tcp/4001.
func CheckAnnounce(addr string) error {
	_, err := mesh.ParseAnnounce(addr)
	return err
}

// CheckLabel fails with ErrInput unless a label is NAME or NAME=VALUE. A name consists of letters,
// digits and . _ / -, and a value has no commas or spaces.
func CheckLabel(label string) error { return api.CheckLabel(label) }
