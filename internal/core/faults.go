package core

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

// Faults connects a node to a simulated network, injects failures, and exposes the node's view of
// its members. Package testnet sets it. The zero value has no effect.
type Faults struct {
	// Transport replaces TCP.
	Transport mesh.Transport
	// Watch is called with every change of a member's state. It must not block or call the node.
	Watch func(id peer.ID, state api.PeerState)
	// Skew returns how far the node's clock is ahead of the true time. It may be nil, and its result
	// may change while the node runs.
	Skew func() time.Duration
	// Brisk makes a testing node detect failures as quickly as a normal one.
	Brisk bool
	// Crowd is the number of nodes in this process. A testing node that is not brisk slows its
	// failure detector down as this grows.
	Crowd int
	// GreetRest is the minimum interval between the node's first contacts with members.
	GreetRest time.Duration
	// Seen caches verified certificates for all nodes in this process.
	Seen *protocol.Seen
	// Patient makes a testing node use the normal delays, for tests in virtual time.
	Patient bool
	// Build replaces the hash of the node's binary. It has 16 hexadecimal digits.
	Build string
	// Lies makes the node return wrong results from its tasks.
	Lies bool
	// LieShare limits Lies to a random share of the runs. Zero means all of them.
	LieShare float64
	// Shell runs scripts and the commands of "meshnode each" instead of a subprocess, and returns their exit status.
	// The node then runs no other commands and no WebAssembly.
	Shell func(ctx context.Context, command string, stdout io.Writer) (status int)
	// AwaitWake is called before each step of the node's job engine. It blocks while the machine is to seem
	// suspended, but only until ctx is done.
	AwaitWake func(ctx context.Context)
	// Window is how many jobs of one queue the node keeps in memory, and MaxOpenJobs how many it accepts. Zero selects
	// the defaults.
	Window, MaxOpenJobs int
	// MetaFS is that of storage.Config. With it, a testing node flushes its store.
	MetaFS vfs.FS
	// Lite leaves out all features, as package lite does. The node can still serve the command line.
	Lite bool
}

// falsify is the task.Hook of a node with Faults.Lies. It replaces the result of a successful run with a line
// that names the node, so two such nodes never agree with each other.
func (n *Node) falsify(ctx context.Context, w task.Work, next task.RunFunc) (task.Output, error) {
	out, err := next(ctx, w)
	share := cmp.Or(n.Config.Faults.LieShare, 1)
	if err != nil || rand.Float64() >= share {
		return out, err
	}

	out.Block = fmt.Appendf(nil, "a lie of %s about task %s\n", n.Cluster.Name(), w.Task)
	out.Size = int64(len(out.Block))
	out.Result, err = n.Store.Add(ctx, protocol.CodecRaw, out.Block)
	return out, err
}

func (f Faults) watch() func(peer.ID, string) {
	if f.Watch == nil {
		return nil
	}
	return func(id peer.ID, state string) { f.Watch(id, api.PeerState(state)) }
}

// nodesPerProcess is how many nodes one process can run with the failure detector of a WAN. With
// more, late nodes declare each other dead, and the recovery makes them all later still.
const nodesPerProcess = 50

// detectorSlowdown returns how much slower than on a WAN the failure detector runs, or 0 for a LAN.
func (c Config) detectorSlowdown() int {
	if !c.Testing || c.Faults.Brisk {
		return 0
	}
	return max(1, c.Faults.Crowd/nodesPerProcess)
}

// scale shortens a delay for tests that run in real time.
func (c Config) scale(d time.Duration) time.Duration {
	if c.Testing && !c.Faults.Patient {
		return min(d/10, 3*time.Second)
	}
	return d
}
