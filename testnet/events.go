package testnet

import (
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/node"
)

// EventKind is the type of an Event.
type EventKind string

// The first group of kinds records what the testnet did to nodes and links. The second records
// changes in one node's view of another.
const (
	Started      EventKind = "started"
	Joined       EventKind = "joined" // the node found the mesh
	Killed       EventKind = "killed"
	Hung         EventKind = "hung"
	Resumed      EventKind = "resumed"
	Partitioned  EventKind = "partitioned" // Text lists the groups
	Healed       EventKind = "healed"
	SlowedLink   EventKind = "slowed link" // between Node and Peer
	RestoredLink EventKind = "restored link"
	SlowedCPU    EventKind = "slowed cpu"
	SkewedClock  EventKind = "skewed clock"
	FaultFailed  EventKind = "fault failed" // Text holds the error

	SawAlive   EventKind = "saw alive" // Node now considers Peer alive
	SawSuspect EventKind = "saw suspect"
	SawDead    EventKind = "saw dead"
	SawLeft    EventKind = "saw left"
)

// Sight reports whether k records a change in one node's view of another.
func (k EventKind) Sight() bool {
	switch k {
	case SawAlive, SawSuspect, SawDead, SawLeft:
		return true
	}
	return false
}

// Nobody is the node index that means no node.
const Nobody = -1

// Event records something that happened to a node, or a change that a node observed.
type Event struct {
	At   time.Time `json:"at"` // virtual time on a simulated network
	Kind EventKind `json:"kind"`
	Node int       `json:"node"` // the affected or observing node; Nobody for a partition
	Peer int       `json:"peer"` // the observed node or the other end of a link, or Nobody
	Text string    `json:"text,omitempty"`
}

func (e Event) String() string {
	text := string(e.Kind)
	if e.Node != Nobody {
		text = fmt.Sprintf("node %d %s", e.Node, text)
	}
	if e.Peer != Nobody {
		text += fmt.Sprintf(" %d", e.Peer)
	}
	if e.Text != "" {
		text += ": " + e.Text
	}
	return text
}

// maxEvents limits the event log; the oldest events are dropped. Forming a region of 64 nodes
// produces 4,032 events.
const maxEvents = 1 << 18

// eventLog records events. Nodes append to it while holding their own locks, so no method may block
// while holding mu.
type eventLog struct {
	mu      sync.Mutex
	list    []Event
	dropped int // number of dropped events
	owner   map[peer.ID]int
	more    chan struct{} // closed at the next event; nil if there are no waiters
}

// Events returns the events starting at sequence number from, and the number to pass to the next
// call. The first event has number 0. Only the most recent events are kept, at most 262,144.
func (t *Net) Events(from int) (list []Event, next int) {
	e := &t.events
	e.mu.Lock()
	defer e.mu.Unlock()
	next = e.dropped + len(e.list)
	from = min(max(from, e.dropped), next)
	return append(list, e.list[from-e.dropped:]...), next
}

// More returns a channel that is closed once the event with sequence number next exists.
func (t *Net) More(next int) <-chan struct{} {
	e := &t.events
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.more == nil {
		e.more = make(chan struct{})
	}
	c := e.more
	if next < e.dropped+len(e.list) {
		e.more = nil
		close(c)
	}
	return c
}

func (e *eventLog) add(ev Event) {
	ev.At = time.Now()
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.list) >= maxEvents { // drop half at once to amortize the copy
		e.dropped += maxEvents / 2
		e.list = append([]Event(nil), e.list[maxEvents/2:]...)
	}
	e.list = append(e.list, ev)
	if e.more != nil {
		close(e.more)
		e.more = nil
	}
}

// observe records a change in node i's view of another node.
func (e *eventLog) observe(i int, id peer.ID, s node.PeerState) {
	other := e.index(id)
	if other == i {
		return
	}
	kinds := map[node.PeerState]EventKind{node.Alive: SawAlive, node.Suspect: SawSuspect, node.Dead: SawDead, node.Left: SawLeft}
	e.add(Event{Kind: kinds[s], Node: i, Peer: other})
}

// register records that id register to node i.
func (e *eventLog) register(id peer.ID, i int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.owner == nil {
		e.owner = map[peer.ID]int{}
	}
	e.owner[id] = i
}

func (e *eventLog) index(id peer.ID) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	if i, ok := e.owner[id]; ok {
		return i
	}
	return Nobody
}
