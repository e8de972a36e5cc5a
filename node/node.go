package node

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/doctor/checkup"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/wasm/wasi"
)

// Node is one peer of a mesh.
type Node struct {
	handle
	cfg      Config
	core     *core.Node
	features *featureSet

	driverTrial checkup.DriverTrial
}

// handle lets packages such as call find the core of a Node.
type handle = core.Handle

// New opens a node's directory and prepares the node. It sends nothing before Run. It fails with
// ErrInput, and with ErrInUse if another process uses the directory.
func New(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg}
	n.features = &featureSet{cfg: cfg, owner: n}
	if err := n.features.openCore(); err != nil {
		return nil, err
	}
	n.core = n.features.core // before the features, because Config.Mounts uses n
	n.handle = n.core.Attach(n)
	if err := n.features.addFeatures(); err != nil {
		return nil, errors.Join(err, n.core.Close())
	}
	return n, nil
}

// CheckRestart makes the checks of New for a directory in which a node is running, and leaves that node alone. Like
// Config.Restart, it is for the module's own program.
func CheckRestart(cfg Config) error {
	if err := cfg.validate(); err != nil {
		return err
	}
	features, inner := &featureSet{cfg: cfg}, cfg.core()
	if err := features.checkMachine(&inner); err != nil {
		return err
	}
	return core.CheckRestart(inner)
}

// Start calls New and Run, and returns when the node is ready. The node runs until ctx is canceled
// or Close is called, and Close returns the error of Run. Start fails as New and Run do, and with the
// error of a ctx that is canceled before the node is ready.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	n, err := New(cfg)
	if err != nil {
		return nil, err
	}
	if err := n.core.Start(ctx); err != nil {
		return nil, err
	}
	return n, nil
}

// Run runs the node until ctx is canceled or Close is called. It then leaves the mesh and waits for
// all of the node's goroutines. It fails if the node cannot listen or join its mesh, with a
// *RemovedError if the node is removed from the mesh, and with ErrInput if it has run before.
func (n *Node) Run(ctx context.Context) error {
	return n.core.Run(ctx)
}

// Close stops the node and waits for it, or releases a node that never ran. It may be called more
// than once.
func (n *Node) Close() error {
	return n.core.Close()
}

// Shutdown stops the node gracefully, as for a deploy. The node takes no new work, finishes the tasks and calls that it
// runs together with their subtasks, hands over what only it has, and closes. If ctx ends first, Shutdown closes the node
// at once and returns an error that wraps the context's; the interrupted calls run again.
//
// The context of Start must not end before Shutdown has returned, because that stops the node like Close.
func (n *Node) Shutdown(ctx context.Context) error { return n.core.Shutdown(ctx) }

// Ready returns a channel that is closed when the node is listening and has joined or founded its
// mesh.
func (n *Node) Ready() <-chan struct{} { return n.core.Mesh.Ready() }

// Ended returns a channel that is closed when the node has stopped.
func (n *Node) Ended() <-chan struct{} { return n.core.Ended() }

// ID returns the node's peer ID.
func (n *Node) ID() peer.ID { return n.core.Mesh.ID() }

// ServeChild serves tasks and never returns if this process was started as the child of a node.
// Otherwise it returns at once. Call it at the start of main.
func ServeChild() { subprocess.ServeIfChild(wasi.Kind, command.Kind) }
