package lite

import (
	"context"
	"log/slog"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/protocol"
)

// Config configures a node. The zero value of a field selects its default.
type Config struct {
	Dir  string // holds the node's keys, blocks and temporary files; required
	Name string // shown to users; the default is the host name

	Listen    []string // multiaddrs; the default is one port on all IPv4 and IPv6 addresses
	Announce  []string // additional addresses at which others reach the node: HOST:PORT or multiaddrs
	Join      string   // an invitation token; without one, a node whose Dir has no mesh founds one
	Region    string   // the default is that of the last start, else the inviter's, else "default"
	Bootstrap []string // additional addresses of members to dial, each ending in /p2p/ID
	NoNAT     bool     // disable reachability probes, port mapping and hole punching
	// Portable marks a node that may sleep or leave at any time, such as a laptop.
	Portable bool
	// Majority prefers waiting to duplicates. While the node reaches no majority of its region's storing members, it
	// accepts no job and starts none. Set it on all of them; docs/reference/calls.md says what it then guarantees.
	Majority bool

	Funcs  map[string]Func // the Go functions that jobs and maps may call, by name
	Slots  int             // tasks that run at once; the default is the number of cores
	Memory int64           // bytes that tasks may reserve; the default is 1 GiB per slot
	Labels []string        // NAME or NAME=VALUE, which jobs may require
	Quota  int64           // the maximum bytes of blocks; 0 allows the whole disk
	// Resources are named amounts that calls may reserve, such as licenses or connections to a database.
	Resources []protocol.Amount

	// NoCrashOutput keeps the node from calling [runtime/debug.SetCrashOutput], which would replace the program's own
	// file. The node then cannot tell that it has crashed, so a task that crashes it is never given up.
	NoCrashOutput bool

	Logger *slog.Logger // the default discards everything
}

// Node is one member of a mesh. It is safe for concurrent use. Once it has stopped, its methods fail with
// storage.ErrClosed.
type Node struct {
	handle
	core *core.Node
}

// handle lets packages such as call find the core of a Node.
type handle = core.Handle

// Start opens a node's directory, and returns when the node has joined or founded its mesh. The node runs until ctx is
// canceled or Close is called. Start fails with api.ErrInput, with api.ErrInUse if another process uses the directory,
// and if the node cannot listen or join.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	c, err := core.New(core.Config{
		Dir: cfg.Dir, Name: cfg.Name,
		Listen: cfg.Listen, Announce: cfg.Announce, Join: cfg.Join, Region: cfg.Region, Bootstrap: cfg.Bootstrap,
		NoNAT: cfg.NoNAT, Portable: cfg.Portable, Majority: cfg.Majority,
		Funcs: cfg.Funcs, Slots: cfg.Slots, Memory: cfg.Memory, Labels: cfg.Labels, Quota: cfg.Quota, Resources: cfg.Resources,
		NoCrashOutput: cfg.NoCrashOutput, Logger: cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	n := &Node{core: c}
	n.handle = c.Attach(n)
	if err := c.Start(ctx); err != nil {
		return nil, err
	}
	return n, nil
}

// Close stops the node, waits for it, and returns why it has failed, if it has. It may be called more than once.
func (n *Node) Close() error { return n.core.Close() }

// Shutdown stops the node gracefully, as for a deploy. The node takes no new work, finishes the tasks and calls that it
// runs together with their subtasks, hands over what only it has, and closes. If ctx ends first, Shutdown closes the node
// at once and returns an error that wraps the context's; the interrupted calls run again.
//
// The context of Start must not end before Shutdown has returned, because that stops the node like Close.
func (n *Node) Shutdown(ctx context.Context) error { return n.core.Shutdown(ctx) }

// Ended returns a channel that is closed when the node has stopped.
func (n *Node) Ended() <-chan struct{} { return n.core.Ended() }

// ID returns the node's peer ID.
func (n *Node) ID() peer.ID { return n.core.Mesh.ID() }

// Invite returns a token with which other nodes can join; see Config.Join. It fails with api.ErrInput, and with
// protocol.ErrNotAdmin if this node may not invite.
func (n *Node) Invite(o api.InviteOptions) (token string, err error) { return n.core.Invite(o) }

// Peers returns the members of this node's region, including the node itself.
func (n *Node) Peers() []api.Peer { return n.core.Cluster.Peers() }

// Drain copies the node's data to other nodes, and makes it leave the mesh. If some data cannot be copied,
// it fails with api.ErrNotDrained and the node stays, unless o.Force is set.
func (n *Node) Drain(ctx context.Context, o api.DrainOptions) (api.DrainStatus, error) {
	return n.core.Drainer.Drain(ctx, o, nil)
}
