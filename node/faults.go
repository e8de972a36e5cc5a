package node

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/protocol"
)

// Faults puts a node on a testnet's network, lets it go wrong, and shows what it
// believes. The zero value does nothing, and no command line of a node gives
// another.
type Faults struct {
	// Transport replaces TCP.
	Transport mesh.Transport
	// Watch is told of every change of what the node believes of a member. It
	// must return at once, and must not call the node.
	Watch func(id peer.ID, state PeerState)
	// Skew is how far ahead of the true time the node's clock is; nil: not at all.
	// It may change while the node runs.
	Skew func() time.Duration
	// Brisk has a testing node look for failures as often as one with a machine
	// of its own does.
	Brisk bool
	// Crowd is how many nodes share this process and its processors: beyond
	// crowded a testing node that is not brisk looks for failures the more rarely.
	Crowd int
	// GreetRest is how long the node waits at least between two members whose
	// acquaintance it makes.
	GreetRest time.Duration
	// Seen remembers which certificates hold, for all nodes of this process: each
	// would else check what all others have checked.
	Seen *protocol.Seen
	// Patient has a testing node wait as long as others do for what may yet settle by
	// itself, as who comes back soon: for virtual time.
	Patient bool
	// Build has the node's program pass for another build, of 16 hexadecimal digits.
	Build string
	// Lies has the node give wrong results of the tasks that it runs.
	Lies bool
}

func (f *Faults) watch() func(peer.ID, string) {
	if f.Watch == nil {
		return nil
	}
	return func(id peer.ID, state string) { f.Watch(id, PeerState(state)) }
}

// crowded is how many nodes one process can hold whose failure detectors go as
// on a WAN. When they take each other for dead because they are late, what they
// do about it makes all of them later.
const crowded = 50

// calm is by how much more slowly than on a WAN this node looks for failures; 0
// is as on a LAN.
func (n *Node) calm() int {
	if !n.cfg.Testing || n.faults.Brisk {
		return 0
	}
	return max(1, n.faults.Crowd/crowded)
}

// clock is what the node's clock shows. It matters for what is absolute and for
// what others are told; durations are measured, and unskewed.
func (n *Node) clock() time.Time { return time.Now().Add(n.skew()) }

func (n *Node) skew() time.Duration {
	if n.faults.Skew == nil {
		return 0
	}
	return n.faults.Skew()
}

// falsify makes the output of a task another one.
func (n *Node) falsify(k protocol.Key, out task.Output) (task.Output, error) {
	lie := fmt.Appendf(nil, "a lie of %s about task %s\n", n.cfg.Name, k)
	c, err := n.store.Add(n.ctx, protocol.CodecRaw, lie)
	out.Result, out.Size, out.Block = c, int64(len(lie)), lie
	return out, err
}
