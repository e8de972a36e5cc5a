// Package callhost connects package calls to a node. It runs the workers of other nodes' sessions in
// this node's slots, and opens this node's own sessions on the mesh.
//
// All methods are safe for concurrent use.
package callhost

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/engine"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// maxStreams bounds the call streams from other nodes. Each is a worker that is running or waiting
	// for a slot.
	maxStreams = 1024
	// maxOwn bounds a node's own sessions, and their workers on itself. Those count apart, so that a
	// recursion can always go deeper where it is.
	maxOwn = 1 << 14
	// insideVar tells a worker the ID of its slot; see api.CallSpec.Inside.
	insideVar = "MESHNODE_INSIDE"
	// insideTask is the value of insideVar in a job's task, which cannot lend its slot.
	insideTask = "task"
)

// Config holds the dependencies of a Host. Every field is required.
type Config struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	Importer submit.FileImporter
	Runner   *task.Runner
	Secrets  *secret.Store
	NewSlot  func(caller scheduler.Caller, immediate bool) *engine.Slot
	// IsWorking reports whether the node runs a task or a function's call.
	IsWorking func() bool
	Group     *lifetime.Group
	Logger    *slog.Logger
	Dir       string          // the node's directory, in which workers find its socket
	Stat      submit.StatFunc // finds the directories that workers mount
}

// Commands runs the workers that are not Go functions.
type Commands interface {
	StartWorker(context.Context, Worker) (calls.Program, error)
	// ConfinementOf describes the sandbox of the command that has made a request. The node's owner is not confined.
	ConfinementOf(context.Context) (_ protocol.Confinement, confined bool)
	// JoinInProcess makes idle commands give their memory to a Go function that needs it, until leave is called.
	JoinInProcess(reserved int64) (leave func())
}

// Worker describes a command that is about to answer calls.
type Worker struct {
	From     peer.ID
	IsLocal  bool // From is this node
	Engage   *protocol.Engage
	Grant    task.Grant
	Env      []string       // the variables that describe the node and the slot
	Blocks   storage.Getter // reads the program's files
	Observer calls.Observer
}

// Host runs and opens call sessions. It implements calls.Host.
type Host struct {
	// Commands must be set before the node starts, if the node offers to run commands.
	Commands Commands

	cfg       Config
	endpoint  *pipes.Endpoint
	processes atomic.Int64 // see Processes
	pools     poolList

	mu      sync.Mutex
	streams int                     // from other nodes
	own     int                     // see maxOwn
	slots   map[uint64]*engine.Slot // of running workers, by ID
	engaged map[peer.ID]int         // this node's workers on each node, which load reports show late
}

// New returns a Host and registers its stream handler.
func New(cfg Config) *Host {
	h := &Host{cfg: cfg, slots: map[uint64]*engine.Slot{}, engaged: map[peer.ID]int{}}
	h.endpoint = pipes.Listen(cfg.Cluster, cfg.Group, protocol.PoolProtocol2, h.serve)
	return h
}

// serve runs a worker for another node, for as long as its stream lasts.
func (h *Host) serve(s pipes.Stream) {
	leave, err := h.enter(&h.streams, maxStreams)
	if err != nil {
		if errors.Is(err, errTooMany) {
			h.cfg.Cluster.Refuse(api.RefusedFlood)
		}
		s.Abort()
		return
	}
	defer leave()
	ctx := h.cfg.Group.Context()
	if err := calls.Serve(ctx, s, s.Peer(), h); err != nil && ctx.Err() == nil {
		h.cfg.Logger.Debug("a call stream has ended", "peer", s.Peer(), "error", err)
	}
	_ = s.Close() // the last message must still arrive
}

// Processes returns the number of processes that run on this node. A process is the single worker of a
// session with api.CallSpec.Process.
func (h *Host) Processes() int { return int(h.processes.Load()) }

// countProcess counts a process until ctx is canceled.
func (h *Host) countProcess(ctx context.Context) {
	h.processes.Add(1)
	context.AfterFunc(ctx, func() { h.processes.Add(-1) })
}

var errTooMany = errors.New("too many pools, maps and subtasks are open on this node; make fewer at once, or recurse less deeply")

// enter adds a stream or a session to a count. It fails if there are too many, or if the node is stopping.
func (h *Host) enter(count *int, limit int) (leave func(), err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if *count >= limit {
		return nil, errTooMany
	}
	leaveGroup, ok := h.cfg.Group.Enter()
	if !ok {
		return nil, context.Canceled
	}

	*count++
	return func() {
		defer leaveGroup()
		h.mu.Lock()
		defer h.mu.Unlock()
		*count--
	}, nil
}

// spawn runs f in a goroutine for one of the node's own sessions, unless enter fails.
func (h *Host) spawn(f func()) error {
	leave, err := h.enter(&h.own, maxOwn)
	if err != nil {
		return err
	}
	go func() {
		defer leave()
		f()
	}()
	return nil
}

// Slot implements calls.Host.
func (h *Host) Slot(c scheduler.Caller, immediate bool) calls.Slot {
	return h.cfg.NewSlot(c, immediate)
}

// Lease implements calls.Host.
func (h *Host) Lease(from peer.ID, e *protocol.Engage, slot calls.Slot) (calls.Lease, error) {
	if !calls.NeedsLease(e.Reserve) && e.Memory <= 0 {
		return nil, nil
	}
	if err := h.admit(from, e); err != nil {
		return nil, err
	}
	needs := e.Reserve.Needs()
	needs.Memory = max(needs.Memory, e.Memory)
	return slot.(*engine.Slot).NewLease(needs), nil
}

// admit returns a *calls.RefusedError if this node will not run a worker for a peer.
func (h *Host) admit(from peer.ID, e *protocol.Engage) error {
	c := h.cfg.Cluster
	self := scheduler.Node{ID: c.ID(), Has: c.Capabilities(), Draining: c.Leaving(), NoWork: !c.HasRole(c.ID(), protocol.RoleWork)}
	if self.Draining && from == c.ID() && h.mayBeSubtask(e.Program.Kind) {
		self.Draining = false
	}
	self.NoSubmit = !c.HasRole(c.ID(), protocol.RoleSubmit)
	if why := self.Can(withConfinement(needsOf(&e.Program, e.Reserve), e.Confinement)); why != "" {
		return &calls.RefusedError{Text: why}
	}
	if from != c.ID() && !c.HasRole(from, protocol.RoleSubmit) { // open has checked this node's own sessions
		return &calls.RefusedError{Text: "the caller's membership lacks the role submit"}
	}
	return nil
}

// mayBeSubtask reports whether a session of this node may have been opened by a function that runs here. The node then serves
// it even during a drain, which waits for that function.
func (h *Host) mayBeSubtask(kind protocol.ProgramKind) bool {
	return kind == protocol.Func && h.cfg.IsWorking()
}

// Start implements calls.Host.
func (h *Host) Start(ctx context.Context, from peer.ID, e *protocol.Engage, granted calls.Slot, to calls.Observer) (calls.Program, error) {
	c := h.cfg.Cluster
	if err := h.admit(from, e); err != nil {
		return nil, err
	}
	slot := granted.(*engine.Slot)
	grant := slot.Grant()
	h.register(ctx, slot)
	if e.Now {
		h.countProcess(ctx)
	}
	if e.Program.Kind == protocol.Func {
		if h.Commands != nil {
			context.AfterFunc(ctx, h.Commands.JoinInProcess(grant.Memory))
		}
		return &funcWorker{runner: h.cfg.Runner, node: c.ID(), ctx: task.WithGPUs(ctx, grant.GPUs), engage: e, slot: slot, to: to}, nil
	}
	if h.Commands == nil {
		return nil, &calls.RefusedError{Text: "it runs only Go functions"}
	}
	return h.Commands.StartWorker(ctx, Worker{
		From: from, IsLocal: from == c.ID(), Engage: e, Grant: grant, Env: h.environment(slot, e),
		Blocks: h.cfg.Replicas.Getter(from), Observer: to,
	})
}

// register lets a worker's own sessions find its slot, until ctx is canceled.
func (h *Host) register(ctx context.Context, slot *engine.Slot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.slots[slot.ID()] = slot
	context.AfterFunc(ctx, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.slots, slot.ID())
	})
}

func (h *Host) environment(slot *engine.Slot, e *protocol.Engage) []string {
	dir, err := filepath.Abs(h.cfg.Dir)
	if err != nil {
		dir = h.cfg.Dir
	}
	return []string{
		"MESHNODE_DIR=" + dir,
		"MESHNODE_NODE=" + h.cfg.Cluster.Name(),
		"MESHNODE_WORKER_MEMORY=" + strconv.FormatInt(h.memoryShare(e), 10),
		insideVar + "=" + strconv.FormatUint(slot.ID(), 10),
	}
}

// memoryShare returns the bytes that a worker can use even when all other slots are busy.
func (h *Host) memoryShare(e *protocol.Engage) int64 {
	if reserved := max(e.Reserve.Memory, e.Memory); reserved > 0 {
		return reserved
	}
	has := h.cfg.Cluster.Capabilities()
	return has.Memory / int64(max(1, has.Cores)) * int64(max(1, e.Reserve.Cores))
}

// needsOf returns what a node must offer to run a worker.
func needsOf(p *protocol.Program, reserve protocol.Require) protocol.Needs {
	needs := reserve.Needs()
	needs.Kinds = []protocol.ProgramKind{p.Kind}
	if p.Kind == protocol.Func {
		needs.Funcs = []string{p.Func}
	}
	return needs
}
