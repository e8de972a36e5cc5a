package callhost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/job/engine"
	"github.com/meshnode/meshnode/internal/core/job/runnable"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Open opens a session, which lasts until ctx is canceled or the session is closed. It fails with
// api.ErrInput and api.ErrNoCapableNode.
func (h *Host) Open(ctx context.Context, spec api.CallSpec, to calls.Listener) (*calls.Session, error) {
	return h.checkAndOpen(ctx, spec, false, to)
}

// OpenMap is Open for a map, which borrows nodes of other regions as a job does. One that is itself a subtask does not,
// because a recursion has thousands of them.
func (h *Host) OpenMap(ctx context.Context, spec api.CallSpec, to calls.Listener) (*calls.Session, error) {
	return h.checkAndOpen(ctx, spec, scope.Of(ctx).Depth == 0, to)
}

func (h *Host) checkAndOpen(ctx context.Context, spec api.CallSpec, anyRegion bool, to calls.Listener) (*calls.Session, error) {
	switch err := cmp.Or(ctx.Err(), h.cfg.Group.Err()); {
	case err != nil:
		return nil, fmt.Errorf("opening a session of calls: %w", err)
	case (spec.Command == "") == (spec.Func == "") || to == nil:
		return nil, fmt.Errorf("%w: a session needs a listener, and either a command or a function", api.ErrInput)
	case spec.Commands && !spec.Process:
		return nil, fmt.Errorf("%w: a session of commands must be a process", api.ErrInput)
	case spec.Func != "" && len(spec.Reserve.Mounts) > 0:
		return nil, fmt.Errorf("%w: only commands can use a mount, and a function runs inside its node", api.ErrInput)
	case spec.Workers < 0:
		return nil, fmt.Errorf("%w: the number of workers must not be negative", api.ErrInput)
	case spec.Here:
		spec.Node = h.cfg.Cluster.ID().String()
	}
	spec.Reserve = spec.Reserve.WithMountLabel()
	spec.Once = spec.Once || spec.Reserve.WritesTree() // a second run of a slow call would write the same files
	if err := submit.CheckRequire(spec.Reserve); err != nil {
		return nil, err
	}
	if err := submit.FindMounts(ctx, h.cfg.Stat, spec.Reserve.Mounts); err != nil {
		return nil, err
	}
	hold := h.cfg.Store.Hold() // keeps the files while other nodes may fetch them
	s, err := h.open(ctx, hold, spec, anyRegion, to)
	if err != nil {
		hold.Release()
		return nil, err
	}
	err = h.spawn(func() {
		defer hold.Release()
		defer h.listPool(s, spec)()
		if !lifetime.Await(h.cfg.Group.Context(), s.Ended()) {
			s.Close()
		}
	})
	if err != nil {
		s.Close()
		hold.Release()
		return nil, fmt.Errorf("opening a session of calls: %w", err)
	}
	return s, nil
}

func (h *Host) open(ctx context.Context, hold *storage.Hold, spec api.CallSpec, anyRegion bool, to calls.Listener) (*calls.Session, error) {
	inside, err := h.callerSlot(spec.Inside)
	if err != nil {
		return nil, err
	}
	secrets, err := h.secrets(spec)
	if err != nil {
		return nil, err
	}
	confinement, err := h.confinementOf(ctx, spec)
	if err != nil {
		return nil, err
	}
	if c := h.cfg.Cluster; !c.HasRole(c.ID(), protocol.RoleSubmit) {
		// Nested work belongs to the submitter of its parent. Other nodes could not verify that, so it stays here.
		nested := spec.Inside != "" || scope.Of(ctx).Depth > 0 || confinement.Tenant != ""
		if !nested || !allows(spec.Node, c.Name(), c.ID()) {
			return nil, fmt.Errorf("%w: this node's membership lacks the role submit", api.ErrNoCapableNode)
		}
		spec.Node = c.ID().String()
	}
	program, err := h.program(ctx, hold, spec)
	if err != nil {
		return nil, err
	}
	m := &sessionMesh{host: h, cluster: h.cfg.Cluster, only: spec.Node, needs: needsOf(program, spec.Reserve),
		leases: calls.NeedsLease(spec.Reserve), inside: inside, kind: program.Kind}
	m.needs.Labels = slices.Concat(m.needs.Labels, spec.Require)
	m.needs = withConfinement(m.needs, confinement)
	h.cfg.Cluster.Discover(ctx)
	if m.leases {
		h.cfg.Cluster.RefreshUsage(ctx)
	}
	parent := scope.Of(ctx)
	o := calls.Options{Program: *program, Confinement: confinement, Reserve: spec.Reserve, Workers: spec.Workers,
		Now: spec.Process, Borrow: spec.Inside == insideTask, Once: spec.Once, Secrets: secrets,
		Depth: parent.Depth, Family: parent.Family}
	if anyRegion && spec.Node == "" {
		o.Extend = m.borrow
	}
	s, err := calls.Open(ctx, o, m, to)
	if errors.Is(err, calls.ErrNoNodes) {
		err = h.cfg.Cluster.ExplainBuilds(err, m.needs.Funcs)
	}
	return s, err
}

// CheckAncestors is runnable.BesideAncestors for the workers of a function.
func (h *Host) CheckAncestors(ctx context.Context, name string, reserve protocol.Require) error {
	if !reserve.Reserves() {
		return nil
	}
	id, err := h.cfg.Cluster.ResolveFunc(name)
	if err != nil {
		return err
	}
	return runnable.BesideAncestors(ctx, h.cfg.Cluster, needsOf(&protocol.Program{Kind: protocol.Func, Func: id}, reserve))
}

// allows reports whether api.CallSpec.Node permits the node with this name and ID.
func allows(only, name string, id peer.ID) bool {
	return only == "" || only == name || only == id.String()
}

// callerSlot returns the slot of the worker that opens a session. It returns nil if the caller is
// not a worker or has outlived its slot.
func (h *Host) callerSlot(inside string) (*engine.Slot, error) {
	if inside == "" || inside == insideTask {
		return nil, nil
	}
	id, err := strconv.ParseUint(inside, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("%w: %q is not the ID of a slot; pass the value of %s", api.ErrInput, inside, insideVar)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.slots[id], nil
}

// program resolves a session's function, or stores the files of its command.
func (h *Host) program(ctx context.Context, hold *storage.Hold, spec api.CallSpec) (*protocol.Program, error) {
	if spec.Func != "" {
		name, err := h.cfg.Cluster.ResolveFunc(spec.Func)
		return &protocol.Program{Kind: protocol.Func, Func: name}, err
	}
	program := &protocol.Program{Kind: protocol.Exec, Command: spec.Command, Errands: spec.Commands}
	for _, name := range slices.Sorted(maps.Keys(spec.Files)) {
		f, err := submit.StoreFile(ctx, h.cfg.Importer, hold, name, spec.Files[name])
		if err != nil {
			return nil, err
		}
		program.Files = append(program.Files, f)
	}
	if err := program.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return program, nil
}

// engage adds to the count of this node's workers on a node, and returns the new count.
func (h *Host) engage(id peer.ID, delta int) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	count := h.engaged[id] + delta
	h.engaged[id] = count
	if count == 0 {
		delete(h.engaged, id)
	}
	return count
}

// sessionMesh is the mesh as one session sees it. It implements calls.Mesh.
type sessionMesh struct {
	host    *Host
	cluster *cluster.Cluster
	only    string // the name or ID of the only node to use, or ""
	needs   protocol.Needs
	leases  bool         // a worker needs more than one slot
	inside  *engine.Slot // the caller's own slot, or nil
	kind    protocol.ProgramKind
	loans   loans
}

// Places implements calls.Mesh. This node comes first.
func (m *sessionMesh) Places() ([]calls.Node, error) {
	alive, members := m.cluster.Alive(), m.cluster.Members()
	slices.SortFunc(members, func(a, b view.Member) int { return strings.Compare(a.Name, b.Name) })
	if m.leases {
		m.cluster.RefreshUsageLater()
	}
	var out []calls.Node
	var nodes []scheduler.Node
	why, explained := errors.New("no such node is alive"), false
	if len(m.needs.Nodes) > 0 {
		why = fmt.Errorf("no live node is named %s", protocol.Cut(strings.Join(m.needs.Nodes, " or "), protocol.MaxName))
	}
	for _, member := range members {
		if !slices.Contains(alive, member.ID) || !allows(m.only, member.Name, member.ID) {
			continue
		}
		n := m.cluster.Node(member)
		if member.Self && n.Draining && m.host.mayBeSubtask(m.kind) {
			n.Draining = false
		}
		place := calls.Node{ID: member.ID, Name: member.Name, Slots: n.Slots, Paused: n.Paused, Load: max(n.Load, m.host.engage(member.ID, 0))}
		nodes = append(nodes, n)
		if m.leases {
			place.Slots = n.Fits(m.needs, protocol.Usage{})
			free := min(n.Fits(m.needs, m.cluster.UsageOf(member)), (n.Slots-place.Load)/max(1, m.needs.Cores))
			place.Load = place.Slots - free
		}
		switch cannot := n.Can(m.needs); {
		case len(m.needs.Nodes) > 0 && !slices.Contains(m.needs.Nodes, n.Has.Name) && !slices.Contains(m.needs.Nodes, n.ID.String()):
			// The caller did not ask for this node, so its reason explains nothing.
		case cannot != "":
			// The user needs the reason of a node that was meant to run the workers.
			meant := n.Can(protocol.Needs{Kinds: m.needs.Kinds, Nodes: m.needs.Nodes}) == ""
			if meant || !explained {
				why, explained = fmt.Errorf("%s: %s", member.Name, cannot), meant
			}
		case member.Self:
			out = slices.Insert(out, 0, place)
		default:
			out = append(out, place)
		}
	}
	if out = append(out, m.borrowedPlaces()...); len(out) > 0 {
		return out, nil
	}
	if names := m.capableButOffline(); len(names) > 0 {
		return nil, fmt.Errorf("the nodes that could are offline (%s); start one of them", quantity.JoinUpTo(names, ", ", maxNamed))
	}
	if largest := scheduler.LargestOffer(nodes, m.needs); largest != "" {
		return nil, fmt.Errorf("%w; %s", why, largest)
	}
	return nil, why
}

// maxNamed bounds the nodes that an error names.
const maxNamed = 5

// capableButOffline returns the sorted names of the absent members that could run the workers.
func (m *sessionMesh) capableButOffline() (names []string) {
	for _, n := range m.cluster.Absent() {
		if n.CanLater(m.needs) && allows(m.only, n.Has.Name, n.ID) {
			names = append(names, cmp.Or(n.Has.Name, n.ID.String()))
		}
	}
	slices.Sort(names)
	return names
}

// Changed implements calls.Mesh.
func (m *sessionMesh) Changed() <-chan struct{} { return m.cluster.Changed() }

// Suspected implements calls.Mesh.
func (m *sessionMesh) Suspected(id peer.ID) bool {
	return m.cluster.Gone(id) || m.cluster.IsRemote(id) && m.isCutOff(m.cluster.RegionOf(id))
}

// Expect implements calls.Mesh.
func (m *sessionMesh) Expect(id peer.ID) {
	if id != m.cluster.ID() {
		m.cluster.Expect(id)
	}
}

// Busy implements calls.Mesh.
func (m *sessionMesh) Busy(busy bool) {
	if m.inside != nil {
		m.inside.Lend(busy)
	}
}

// Dial implements calls.Mesh.
func (m *sessionMesh) Dial(ctx context.Context, id peer.ID) (io.ReadWriteCloser, error) {
	m.host.engage(id, 1)
	if id == m.cluster.ID() {
		return m.dialSelf(ctx)
	}
	s, err := m.host.endpoint.Dial(ctx, id)
	if err != nil {
		m.host.engage(id, -1)
		return nil, fmt.Errorf("calling node %s: %w", id, err)
	}
	ctx, stop := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() {
		s.Abort()
		m.host.engage(id, -1)
	})
	return abortOnClose{s, stop}, nil
}

func (m *sessionMesh) dialSelf(ctx context.Context) (io.ReadWriteCloser, error) {
	near, far := net.Pipe()
	done := func() {
		m.host.engage(m.cluster.ID(), -1)
		_ = far.Close()
	}
	err := m.host.spawn(func() {
		defer done()
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		defer context.AfterFunc(ctx, func() { _ = far.Close() })()
		_ = calls.Serve(ctx, far, m.cluster.ID(), m.host) // the session sees the failure at its end
	})
	if err != nil {
		done()
		return nil, err
	}
	return near, nil
}

// abortOnClose is a stream whose Close cancels the context that aborts it.
type abortOnClose struct {
	pipes.Stream
	cancel context.CancelFunc
}

func (s abortOnClose) Close() error {
	s.cancel()
	return nil
}
