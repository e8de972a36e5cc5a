package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/doctor/checkup"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/feature/wasm/wasi"
)

// Node is one peer of a mesh.
type Node struct {
	cfg   Config
	group *lifetime.Group
	services

	leave chan struct{} // closed to make Run return
	stop  func()        // closes leave once
	ended chan struct{} // closed when Run has returned

	mu      sync.Mutex
	started bool

	release func() error // closes the services once
	runErr  error
	ownsRun bool // Start called Run, so only Close can report its error

	driverTrial checkup.DriverTrial
}

// New opens a node's directory and prepares the node. It sends nothing before Run. It fails with
// ErrInput, and with ErrInUse if another process uses the directory.
func New(cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, group: lifetime.NewGroup(), leave: make(chan struct{}), ended: make(chan struct{})}
	n.stop = sync.OnceFunc(func() { close(n.leave) })
	n.release = sync.OnceValue(n.closeServices)
	if err := n.openServices(); err != nil {
		return nil, err
	}
	return n, nil
}

// Start calls New and Run, and returns when the node is ready. The node runs until ctx is canceled
// or Close is called, and Close returns the error of Run. Start fails as New and Run do, and with the
// error of a ctx that is canceled before the node is ready.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	n, err := New(cfg)
	if err != nil {
		return nil, err
	}
	n.ownsRun = true
	go func() { _ = n.Run(ctx) }()
	select {
	case <-n.Ready():
		return n, nil
	case <-n.Ended():
	}
	err = n.Close()
	if cause := context.Cause(ctx); err == nil && cause != nil {
		err = fmt.Errorf("starting a node: %w", cause)
	}
	return nil, cmp.Or(err, n.group.Err())
}

// markStarted reports whether Run or Close was called before.
func (n *Node) markStarted() (before bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	before, n.started = n.started, true
	return before
}

// Run runs the node until ctx is canceled or Close is called. It then leaves the mesh and waits for
// all of the node's goroutines. It fails if the node cannot listen or join its mesh, with a
// *RemovedError if the node is removed from the mesh, and with ErrInput if it has run before.
func (n *Node) Run(ctx context.Context) error {
	if n.markStarted() {
		return fmt.Errorf("%w: a node can run only once", ErrInput)
	}
	defer close(n.ended)
	err := n.startServices()
	meshCtx, leaveMesh := context.WithCancel(context.Background())
	defer leaveMesh()
	var meshErr error
	meshDone := make(chan struct{})
	go func() {
		defer close(meshDone)
		meshErr = n.mesh.Run(meshCtx)
	}()
	if err == nil {
		select {
		case <-ctx.Done():
		case <-n.leave:
		case <-meshDone:
		}
	}
	n.group.Stop()
	leaveMesh() // announces the departure, unless the node was killed
	<-meshDone
	n.runErr = errors.Join(cmp.Or(err, meshErr), n.release())
	return n.runErr
}

// Close stops the node and waits for it, or releases a node that never ran. It may be called more
// than once.
func (n *Node) Close() error {
	n.stop()
	if !n.markStarted() {
		defer close(n.ended)
		return n.release()
	}
	<-n.ended
	if n.ownsRun {
		return n.runErr
	}
	return n.release()
}

// Ready returns a channel that is closed when the node is listening and has joined or founded its
// mesh.
func (n *Node) Ready() <-chan struct{} { return n.mesh.Ready() }

// Ended returns a channel that is closed when the node has stopped.
func (n *Node) Ended() <-chan struct{} { return n.ended }

// ID returns the node's peer ID.
func (n *Node) ID() peer.ID { return n.mesh.ID() }

// ServeChild serves tasks and never returns if this process was started as the child of a node.
// Otherwise it returns at once. Call it at the start of main.
func ServeChild() { subprocess.ServeIfChild(wasi.Kind, command.Kind) }
