package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/job/calls"
	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// CallSpec says who answers the calls of a CallSession: a command, that reads them from
// its standard input and writes the replies to its standard output, or a function.
type CallSpec struct {
	// Command, for sh -c, is started where there are calls, and stays until the session
	// ends. See docs/reference/pool.md for how it reads and writes.
	Command string            `json:"command"`
	Files   map[string]string `json:"files"` // that are laid in its folder: paths on this machine, by name there
	Func    string            `json:"func"`  // of Config.Funcs
	// Workers is how many answer at once at most; 0 is as many as there are slots.
	Workers int `json:"workers"`
	// Once has a call answered anew only when the program has ended that had it.
	Once    bool     `json:"once"`
	Process bool     `json:"process"` // one program, which starts at once whatever the slots
	Require []string `json:"require"` // labels that a node must have
	Node    string   `json:"node"`    // name or ID of the one that is to answer; "" is any
	Here    bool     `json:"here"`    // this node is to answer
	// Inside is what MESHNODE_INSIDE says to the program that opens the session, if that
	// runs in a slot of this node itself: others have the slot while it waits for answers.
	Inside string `json:"inside"`
}

// CallSession has calls answered by programs on many nodes.
type CallSession = calls.Session

// CallListener hears what comes of a CallSession.
type CallListener = calls.Listener

// Calls opens a session, which ends with ctx, or when it is closed. It fails with ErrInput,
// and with ErrNoCapableNode when no live node would answer.
func (n *Node) Calls(ctx context.Context, spec CallSpec, to CallListener) (*CallSession, error) {
	if err := cmp.Or(ctx.Err(), n.over()); err != nil {
		return nil, fmt.Errorf("opening a session of calls: %w", err)
	}
	if (spec.Command == "") == (spec.Func == "") || to == nil {
		return nil, fmt.Errorf("%w: calls are answered by a command, or by a function", ErrInput)
	}
	if spec.Workers < 0 {
		return nil, fmt.Errorf("%w: %d workers", ErrInput, spec.Workers)
	}
	if spec.Here {
		spec.Node = n.id.String()
	}
	m := &callMesh{n: n, spec: spec}
	if err := m.findInside(); err != nil {
		return nil, err
	}
	hold := n.store.Hold() // the files, while others may fetch them
	program, err := n.callProgram(ctx, hold, spec)
	if err != nil {
		hold.Release()
		return nil, err
	}
	m.needs = needsOf(program, spec.Require)
	n.getAcquainted(ctx)
	o := calls.Options{Program: *program, Workers: spec.Workers, Now: spec.Process, Once: spec.Once, Logger: n.log}
	s, err := calls.Open(ctx, o, m, to)
	if err != nil {
		hold.Release()
		if errors.Is(err, calls.ErrNobody) {
			err = n.explainBuilds(fmt.Errorf("%w: %w", ErrNoCapableNode, err), m.needs.Funcs)
		}
		return nil, err
	}
	if !n.goes(func() {
		defer hold.Release()
		select {
		case <-s.Ended():
		case <-n.ctx.Done():
			s.Close()
		}
	}) {
		s.Close()
		hold.Release()
		return nil, fmt.Errorf("opening a session of calls: %w", context.Canceled)
	}
	return s, nil
}

// goes runs f, and has the node wait for it, unless that ends already.
func (n *Node) goes(f func()) bool {
	if !n.answering.enter() {
		return false
	}
	go func() {
		defer n.answering.leave()
		f()
	}()
	return true
}

// callProgram stores what the programs of a session need.
func (n *Node) callProgram(ctx context.Context, hold *storage.Hold, spec CallSpec) (*protocol.Program, error) {
	if spec.Func != "" {
		name, err := n.resolveFunc(spec.Func)
		return &protocol.Program{Kind: protocol.Func, Func: name}, err
	}
	program := &protocol.Program{Kind: protocol.Exec, Command: spec.Command}
	for _, name := range slices.Sorted(maps.Keys(spec.Files)) {
		path := spec.Files[name]
		info, err := os.Stat(path)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInput, err)
		}
		if !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%w: %s is not a file; name each file that the program needs", ErrInput, path)
		}
		added, err := n.importPath(ctx, hold, path, nil)
		if err != nil {
			return nil, err
		}
		program.Files = append(program.Files, protocol.File{Name: name, CID: added.Root, Exec: info.Mode()&0o111 != 0})
	}
	if err := program.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInput, err)
	}
	return program, nil
}

// callMesh is the mesh as a session of calls sees it. It implements calls.Mesh.
type callMesh struct {
	n      *Node
	spec   CallSpec
	needs  protocol.Needs
	inside *callSlot // nil as a rule
}

func (m *callMesh) findInside() error {
	if m.spec.Inside == "" {
		return nil
	}
	id, err := strconv.ParseUint(m.spec.Inside, 10, 64)
	if err != nil {
		return fmt.Errorf("%w: %q is no slot: give what %s says", ErrInput, m.spec.Inside, insideVar)
	}
	m.n.answering.mu.Lock()
	defer m.n.answering.mu.Unlock()
	m.inside = m.n.answering.slots[id] // gone, if the program outlived it
	return nil
}

// Places implements calls.Mesh. This node comes first.
func (m *callMesh) Places() ([]calls.Place, error) {
	n := m.n
	alive := n.mesh.Alive()
	var out []calls.Place
	why := errors.New("no node lives")
	members := n.mesh.Members()
	slices.SortFunc(members, func(a, b mesh.Member) int { return strings.Compare(a.Name, b.Name) })
	for _, member := range members {
		if !slices.Contains(alive, member.ID) || m.spec.Node != "" && m.spec.Node != member.Name && m.spec.Node != member.ID.String() {
			continue
		}
		node := n.nodeOf(member)
		if cannot := node.Can(m.needs); cannot != "" {
			why = fmt.Errorf("%s: %s", member.Name, cannot)
			continue
		}
		if !n.speaksPool(member.ID) {
			why = fmt.Errorf("%s: it runs an earlier release, which answers no calls: update it", member.Name)
			continue
		}
		place := calls.Place{ID: member.ID, Name: member.Name, Slots: node.Slots, Load: max(node.Load, n.answering.busyAt(member.ID))}
		if member.Self {
			out = slices.Insert(out, 0, place)
		} else {
			out = append(out, place)
		}
	}
	if len(out) == 0 {
		return nil, why
	}
	return out, nil
}

// speaksPool reports whether a member answers calls, as far as it has said.
func (n *Node) speaksPool(id peer.ID) bool {
	theirs, err := n.mesh.Host().Peerstore().GetProtocols(id)
	return id == n.id || err != nil || len(theirs) == 0 || slices.Contains(theirs, protocol.PoolProtocol)
}

// Changed implements calls.Mesh.
func (m *callMesh) Changed() <-chan struct{} { return m.n.mesh.Changed() }

// Busy implements calls.Mesh.
func (m *callMesh) Busy(busy bool) {
	if m.inside != nil {
		m.inside.lend(busy)
	}
}

// Dial implements calls.Mesh. This node itself needs no stream.
func (m *callMesh) Dial(ctx context.Context, id peer.ID) (io.ReadWriteCloser, error) {
	n := m.n
	n.answering.engage(id, 1)
	if id == n.id {
		near, far := net.Pipe()
		ended := func() {
			n.answering.engage(id, -1)
			_ = far.Close()
		}
		if !n.goes(func() {
			defer ended()
			ctx, stop := context.WithCancel(ctx)
			defer stop()
			defer context.AfterFunc(ctx, func() { _ = far.Close() })()
			_ = calls.Serve(ctx, far, id, n.answering) // the session hears of it
		}) {
			ended()
			return nil, context.Canceled
		}
		return near, nil
	}
	s, err := n.wire.Open(ctx, id, protocol.PoolProtocol)
	if err != nil {
		n.answering.engage(id, -1)
		return nil, fmt.Errorf("calling node %s: %w", id, err)
	}
	ctx, stop := n.mesh.While(ctx, id)
	context.AfterFunc(ctx, func() {
		_ = s.Reset()
		n.answering.engage(id, -1)
	})
	return callStream{s, stop}, nil
}

// callStream is a stream that its session closes for good.
type callStream struct {
	network.Stream
	stop context.CancelFunc
}

func (s callStream) Close() error {
	s.stop() // resets it
	return nil
}

// engage notes that so many more programs of a node answer calls of this one.
func (a *answering) engage(id peer.ID, more int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.engaged[id] += more; a.engaged[id] == 0 {
		delete(a.engaged, id)
	}
}

func (a *answering) busyAt(id peer.ID) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.engaged[id]
}
