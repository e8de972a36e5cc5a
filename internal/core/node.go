package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// ErrStray is node.ErrStray.
var ErrStray = errors.New("a function ignores the cancellation of its context and is still running")

// Node is one member of a mesh.
type Node struct {
	Config Config // with its defaults
	Group  *lifetime.Group
	services
	features []Feature
	host     Host // see Attach

	leave chan struct{} // closed to make Run return
	stop  func()        // closes leave once
	ended chan struct{} // closed when Run has returned

	isKilled     atomic.Bool
	shutdownTurn chan struct{} // holds a value during Shutdown

	mu      sync.Mutex
	started bool

	release func() error // closes the services once
	runErr  error
	ownsRun bool // Start called Run, so only Close can report its error
}

// New opens a node's directory and creates its services. It sends nothing before Run. It fails with api.ErrInput, and
// with api.ErrInUse if another process uses the directory.
func New(cfg Config) (*Node, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	n := &Node{Config: cfg, Group: lifetime.NewGroup(), leave: make(chan struct{}), ended: make(chan struct{})}
	n.shutdownTurn = make(chan struct{}, 1)
	n.stop = sync.OnceFunc(func() { close(n.leave) })
	n.release = sync.OnceValue(n.closeServices)
	if err := n.openServices(); err != nil {
		return nil, err
	}
	n.announce()
	return n, nil
}

// CheckRestart returns the error with which New would refuse the directory, where a node is running. The
// configuration must be valid.
func CheckRestart(cfg Config) error {
	if err := storage.CheckRoom(cfg.Path(StoreDir)); err != nil {
		return err
	}
	return mesh.CheckRestart(cfg.mesh())
}

// Start calls Run, and returns when the node is ready. Close then returns the error of Run. If Start fails, the node
// is closed.
func (n *Node) Start(ctx context.Context) error {
	n.ownsRun = true
	go func() { _ = n.Run(ctx) }()
	select {
	case <-n.Mesh.Ready():
		return nil
	case <-n.ended:
	}

	err := n.Close()
	if cause := context.Cause(ctx); err == nil && cause != nil {
		err = fmt.Errorf("starting a node: %w", cause)
	}
	return cmp.Or(err, n.Group.Err())
}

// markStarted reports whether Run or Close was called before.
func (n *Node) markStarted() (before bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	before, n.started = n.started, true
	return before
}

// Run runs the node until ctx is canceled or Close is called; see node.Node.Run.
func (n *Node) Run(ctx context.Context) error {
	if n.markStarted() {
		return fmt.Errorf("%w: a node can run only once", api.ErrInput)
	}
	defer close(n.ended)
	err := n.startServices()
	meshCtx, leaveMesh := context.WithCancel(context.Background())
	defer leaveMesh()
	var meshErr error
	meshDone := make(chan struct{})
	go func() {
		defer close(meshDone)
		meshErr = n.Mesh.Run(meshCtx)
	}()
	if err == nil {
		select {
		case <-ctx.Done():
		case <-n.leave:
		case <-meshDone:
		}
	}
	if !lifetime.IsClosed(meshDone) && !n.isKilled.Load() {
		n.Keys.Resign()
	}
	n.Group.Stop()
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

// Kill stops the node as a crash would, without a word to the others. It is for fault tests.
func (n *Node) Kill() {
	n.isKilled.Store(true)
	n.Mesh.Kill()
}

// Ended returns a channel that is closed when the node has stopped.
func (n *Node) Ended() <-chan struct{} { return n.ended }

// Invite returns a token with which nodes can join; see node.Node.Invite.
func (n *Node) Invite(o api.InviteOptions) (string, error) {
	if err := n.Group.Err(); err != nil {
		return "", err
	}
	nodesFit := o.Nodes >= 0 && o.Nodes <= protocol.MaxInvited
	validityFits := o.For >= 0 && o.For <= protocol.MaxInviteValidity
	if !nodesFit || !validityFits {
		return "", fmt.Errorf("%w: a token for %d nodes and %s: at most %d and %s", api.ErrInput, o.Nodes, o.For, protocol.MaxInvited, protocol.MaxInviteValidity)
	}
	for _, role := range o.Roles {
		if !slices.Contains(protocol.AllRoles(), role) {
			return "", fmt.Errorf("%w: there is no role %q; the roles are %s", api.ErrInput, role, protocol.AllRoles())
		}
	}

	terms := protocol.Terms{Ephemeral: o.Ephemeral, Person: o.Person}
	if o.Ephemeral && len(o.Roles) == 0 {
		o.Roles = []string{protocol.RoleWork}
	}
	if err := terms.Check(o.Roles, o.Nodes); err != nil {
		return "", cause.Reword(api.ErrInput, err.Error())
	}
	return n.Mesh.Invite(terms, cmp.Or(o.Nodes, 1), o.Roles, o.For)
}
