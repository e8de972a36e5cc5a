package model

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// CalmAfter is how long a mesh may take to get over a fault. It exceeds the grace period of an absent node.
const CalmAfter = 2 * time.Minute

// Mesh holds what a story has done so far.
type Mesh struct {
	Nodes  []*Node
	Jobs   []*Job // in the order of their submission
	faults []*fault
	stored map[Entry]*stored // see store.go
	reads  []time.Time       // see NoteRead
}

// Node is a machine, and the user who works there.
type Node struct {
	story.Op
	IsMember bool
	Project  *Project
	Person   string // its owner, or ""
}

// Name returns the node's name in the story.
func (n *Node) Name() string { return n.Target }

// Slots returns how many tasks the node runs at once.
func (n *Node) Slots() int {
	if n.Has(story.Guest) {
		return 0
	}
	return n.Number(story.Slots, 1)
}

// IsNear reports whether two nodes are in one region.
func (n *Node) IsNear(other *Node) bool { return n.Has(story.Far) == other.Has(story.Far) }

// HasOwnerOf reports whether a node is another, or belongs to the same person.
func (n *Node) HasOwnerOf(other *Node) bool {
	return n == other || n.Person != "" && n.Person == other.Person
}

// MayAccept reports whether a node's acceptance suffices for a person. All but guests are admins.
func (m *Mesh) MayAccept(n *Node, person string) bool {
	hasMachine := slices.ContainsFunc(m.Nodes, func(other *Node) bool { return other.Person == person })
	return n.Person == person || !hasMachine && !n.Has(story.Guest)
}

// isServer reports whether the mesh can rely on the node for copies.
func (n *Node) isServer() bool {
	return n.IsMember && !slices.ContainsFunc([]story.Word{story.Guest, story.Laptop, story.Quota}, n.Has)
}

// fault is something that happens to a node for a while.
type fault struct {
	verb     story.Word
	node     *Node
	from, to time.Time // to is zero while it lasts
}

// affects reports whether the fault or its aftermath falls into a period.
func (f *fault) affects(from, to time.Time) bool {
	isOver := !f.to.IsZero() && !f.to.Add(CalmAfter).After(from)
	return !isOver && !f.from.After(to)
}

// New returns the mesh with which a story begins.
func New(s story.Story) *Mesh {
	m := &Mesh{stored: map[Entry]*stored{}}
	for _, op := range s.Nodes() {
		m.Nodes = append(m.Nodes, &Node{Op: op, IsMember: !op.Has(story.Late), Project: newProject()})
	}
	return m
}

// Node returns the node with a name, or nil.
func (m *Mesh) Node(name string) *Node {
	return find(m.Nodes, func(n *Node) bool { return n.Name() == name })
}

// Job returns the job with a name, or nil.
func (m *Mesh) Job(name string) *Job {
	return find(m.Jobs, func(j *Job) bool { return j.Name() == name })
}

// Members returns the nodes that have joined and not left.
func (m *Mesh) Members() []*Node { return filter(m.Nodes, func(n *Node) bool { return n.IsMember }) }

// Allows reports whether a fault can happen to a node now, and leaves the mesh able to keep its promises.
func (m *Mesh) Allows(verb story.Word, n *Node, now time.Time) bool {
	if verb == story.Join {
		hasJoined := slices.ContainsFunc(m.faults, func(f *fault) bool { return f.node == n })
		return n.Has(story.Late) && !hasJoined && m.canInvite()
	}
	if !n.IsMember || m.Lasting(n) != "" {
		return false
	}

	others := filter(m.Nodes, func(other *Node) bool { return other != n && other.IsNear(n) && other.isServer() })
	switch verb {
	case story.Drain:
		return len(others) > 0 && len(m.LastingFaults()) == 0 && m.keepsMajority(verb, n)
	case story.Lose:
		return len(others) > 1 && m.IsCalm(now, now) && m.keepsMajority(verb, n)
	case story.Restart:
		return !n.Has(story.Release)
	case story.Pause, story.Break:
		return n.Slots() > 0
	}
	return true
}

// canInvite reports whether a server runs, and a new node can reach whichever running node invites it.
func (m *Mesh) canInvite() bool {
	isSilence := func(verb story.Word) bool { return verb == story.Cut || verb == story.Freeze || verb == story.Suspend }
	hasServer := slices.ContainsFunc(m.Nodes, func(n *Node) bool { return n.isServer() && m.Answers(n) })
	return hasServer && !slices.ContainsFunc(m.LastingFaults(), isSilence)
}

// Begin records that a fault has begun. It lasts until End.
func (m *Mesh) Begin(verb story.Word, n *Node, now time.Time) {
	m.faults = append(m.faults, &fault{verb: verb, node: n, from: now})
}

// End records that a node's fault is over.
func (m *Mesh) End(n *Node, now time.Time) {
	if f := m.lasting(n); f != nil {
		f.to = now
	}
}

func (m *Mesh) lasting(n *Node) *fault {
	return find(m.faults, func(f *fault) bool { return f.node == n && f.to.IsZero() })
}

// Lasting returns the fault from which a node has yet to recover, or "".
func (m *Mesh) Lasting(n *Node) story.Word {
	if f := m.lasting(n); f != nil {
		return f.verb
	}
	return ""
}

// LastingFaults returns the faults from which any node has yet to recover.
func (m *Mesh) LastingFaults() (verbs []story.Word) {
	for _, n := range m.Nodes {
		if verb := m.Lasting(n); verb != "" {
			verbs = append(verbs, verb)
		}
	}
	return verbs
}

// Answers reports whether a user can run commands on a node.
func (m *Mesh) Answers(n *Node) bool {
	return n.IsMember && !slices.Contains([]story.Word{story.Kill, story.Stop, story.Freeze, story.Suspend}, m.Lasting(n))
}

// IsCalm reports whether no fault affects a period.
func (m *Mesh) IsCalm(from, to time.Time) bool { return len(m.faultsIn(from, to)) == 0 }

// Suffered reports whether one of some faults, or without those any fault, affects a node in a period.
func (m *Mesh) Suffered(n *Node, from, to time.Time, verbs ...story.Word) bool {
	return slices.ContainsFunc(m.faultsIn(from, to), func(f *fault) bool {
		return f.node == n && (len(verbs) == 0 || slices.Contains(verbs, f.verb))
	})
}

func (m *Mesh) faultsIn(from, to time.Time) []*fault {
	return filter(m.faults, func(f *fault) bool { return f.affects(from, to) })
}

// find returns the first item that matches, or nil.
func find[T any](items []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return items[i]
	}
	return nil
}

// filter returns the items that match.
func filter[T any](items []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !matches(item) })
}
