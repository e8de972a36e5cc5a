// Package member describes a node as the machines of package scheduler see it, and decides which tasks it can run.
// It has no state.
package member

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Node is a live member as a coordinator sees it. Load is only a hint.
type Node struct {
	ID    peer.ID
	Boot  uint64 // changes with every restart
	Slots int
	Load  int // tasks running and queued
	Has   protocol.Needs
	// NoWork and NoStore mean that the node's membership lacks that role. With NoWork it runs no
	// tasks, and with NoStore it stores no copies and coordinates no jobs.
	NoWork, NoStore bool
	// NoSubmit is like those. Such a node cannot change the shared tree, even for its tasks.
	NoSubmit bool
	// Draining means that the node is about to leave. It gets no tasks or copies and coordinates no
	// jobs.
	Draining bool
	// Paused means that the node runs no tasks for now. Can ignores it, because a job may wait.
	Paused bool
	// Offline means that the node is absent, and Has is what it last reported. A coordinator uses
	// it to explain why a job waits.
	Offline bool
	// Silent means that an offline node may only be stalled or cut off. There is no evidence that it has
	// stopped, such as a farewell or a refused connection.
	Silent bool
	// Guest means that the node is in another region than the job. It runs the job's programs, but
	// tasks that only combine results stay in the job's region.
	Guest bool
	// LacksKey means that the node is not known to have been passed the key of the job's variables. Outside a
	// job's own view it is unset, because a node that meets the requirements can get the key.
	LacksKey bool
	// Portable means that the node is a laptop or the like, which may sleep or leave at any time. Any other node
	// is stationary.
	Portable bool
	// Trip is the round-trip time to the node, or 0 if it is unknown.
	Trip time.Duration
	// Rate is the measured speed of block transfers to or from the node in bytes per second, or 0 if
	// it is unknown.
	Rate float64
	// Capacity is the size of the node's store, or 0 if it is unknown.
	Capacity int64
}

// SameStanding reports whether two views have the same nodes, apart from their loads and the speeds of their links.
func SameStanding(a, b []Node) bool {
	return slices.EqualFunc(a, b, func(x, y Node) bool {
		x.Load = y.Load
		x.Trip = y.Trip
		x.Rate = y.Rate
		return reflect.DeepEqual(x, y)
	})
}

// Find returns the node with the given ID, or the zero Node.
func Find(nodes []Node, id peer.ID) (Node, bool) {
	for i := range nodes { // by index, because a Node is large
		if nodes[i].ID == id {
			return nodes[i], true
		}
	}
	return Node{}, false
}

// IDs returns the IDs of the nodes.
func IDs(nodes []Node) []peer.ID {
	ids := make([]peer.ID, len(nodes))
	for i := range nodes {
		ids[i] = nodes[i].ID
	}
	return ids
}

// Can returns the reason that the node cannot run a task with these needs, or "" if it can.
func (n *Node) Can(needs protocol.Needs) string {
	_, why := n.obstacle(needs)
	return why
}

// obstacle is like Can, and also classifies the reason.
func (n *Node) obstacle(needs protocol.Needs) (protocol.Lack, string) {
	if n.Draining {
		return protocol.LackOther, DrainRefusal
	}
	if !n.isAmong(needs.Nodes) { // no remedy for the reasons below would help
		return protocol.LackName, "it is not among the required nodes (" + protocol.Cut(strings.Join(needs.Nodes, ", "), protocol.MaxName) + ")"
	}
	if n.NoWork {
		return protocol.LackWorkRole, "its membership lacks the role work"
	}
	if needs.Recipients != nil && !needs.KeyFollows && !slices.Contains(needs.Recipients, n.ID) {
		return protocol.LackOther, "the job's secrets were not encrypted to it (submit the job again to include it)"
	}
	for _, k := range needs.Kinds {
		if !slices.Contains(n.Has.Kinds, k) {
			isLite := len(n.Has.Kinds) > 0 && !slices.Contains(n.Has.Kinds, protocol.Wasm) // no flag would help
			if k == protocol.Exec && !isLite {
				return protocol.LackExec, "it does not allow exec (start it with --sandbox or --allow-exec)"
			}
			return protocol.LackOther, fmt.Sprintf("it runs no %s programs", k)
		}
	}
	if needs.Sandbox && !n.Has.Sandbox {
		return protocol.LackOther, "it has no sandbox, which the work of a sandboxed task needs"
	}
	if needs.Ranks > 0 && n.hasNoNetworkForRanks() { // the remedy for either network alone would suggest the other
		return protocol.LackOther, "it has no network for ranks (allow user namespaces there for a private one, " +
			"or start it with --sandbox-network for --host-network)"
	}
	commandNeedsNetwork := needs.Network && slices.Contains(needs.Kinds, protocol.Exec)
	if commandNeedsNetwork && n.Has.Sandbox && !n.Has.Network {
		return protocol.LackNetwork, "its sandbox allows no network access (start it with --sandbox-network)"
	}
	if why := n.cannotMount(&needs); why != "" {
		return protocol.LackOther, why
	}
	for _, f := range needs.Funcs {
		if !slices.Contains(n.Has.Funcs, f) {
			return protocol.LackFunction, fmt.Sprintf("it has no function %q registered", f)
		}
	}
	for _, l := range needs.Labels {
		if !slices.Contains(n.Has.Labels, l) {
			switch l {
			case protocol.LabelRanks:
				return protocol.LackOther, "it cannot run ranks (update it)"
			case protocol.LabelRankNetwork:
				return protocol.LackOther, "it cannot give ranks a private network (allow user namespaces there, or submit with --host-network)"
			case protocol.LabelAccess:
				return protocol.LackOther, "it does not allow access to its tasks (start it without --no-access, or see its log)"
			case protocol.LabelImages:
				if n.hasOtherPlatformThanImages() {
					return protocol.LackOther, "it cannot run images (they need Linux on amd64 or arm64)"
				}
				return protocol.LackOther, "it cannot run images (they need user namespaces and overlay mounts; " +
					"meshnode doctor there says what is missing)"
			}
			if protocol.IsCapability(l) {
				return protocol.LackOther, "it runs an earlier release (update it)"
			}
			if strings.HasPrefix(l, "os=") || strings.HasPrefix(l, "arch=") {
				return protocol.LackLabel, fmt.Sprintf("it lacks the label %q (it is of another platform)", l)
			}
			return protocol.LackLabel, fmt.Sprintf("it lacks the label %q (start it with --label)", l)
		}
	}
	switch {
	case needs.Cores > n.Has.Cores:
		return protocol.LackSlots, fmt.Sprintf("it has %d slots, the task needs %d", n.Has.Cores, needs.Cores)
	case needs.Memory > n.Has.Memory:
		return protocol.LackMemory, fmt.Sprintf("it gives tasks %d MiB of memory, the task needs %d MiB", n.Has.Memory>>20, needs.Memory>>20)
	}
	if lack, why := n.lacks(&needs); why != "" {
		return lack, why
	}
	return n.cannotGetKey(&needs) // last, because only a node that meets all other needs gets the key
}

// cannotGetKey returns the reason that the node cannot decrypt variables that follow their job, or "".
func (n *Node) cannotGetKey(needs *protocol.Needs) (protocol.Lack, string) {
	if needs.KeyFollows && n.LacksKey && !slices.Contains(needs.Recipients, n.ID) {
		return protocol.LackOther, "it cannot decrypt the job's variables yet (it gets their key once the submitter's node, " +
			"or another node that could run the job, is online)"
	}
	return "", ""
}

// hasNoNetworkForRanks reports whether the node's ranks could use neither a private network nor the machine's.
func (n *Node) hasNoNetworkForRanks() bool {
	lacksPrivate := slices.Contains(n.Has.Labels, protocol.LabelRanks) && !slices.Contains(n.Has.Labels, protocol.LabelRankNetwork)
	return lacksPrivate && n.Has.Sandbox && !n.Has.Network
}

// hasOtherPlatformThanImages reports whether the node is known to be of a platform that has no images.
func (n *Node) hasOtherPlatformThanImages() bool {
	has := func(label string) bool { return slices.Contains(n.Has.Labels, label) }
	isKnown := slices.ContainsFunc(n.Has.Labels, func(l string) bool { return strings.HasPrefix(l, "arch=") })
	isSupported := has("os=linux") && (has("arch=amd64") || has("arch=arm64"))
	return isKnown && !isSupported
}

// cannotMount returns the reason that the node cannot serve a task's mounts, or "".
func (n *Node) cannotMount(needs *protocol.Needs) string {
	switch {
	case !slices.Contains(needs.Labels, protocol.LabelMounts):
	case !slices.Contains(n.Has.Labels, protocol.LabelMounts):
		return "it cannot mount the shared tree (let its user open /dev/fuse and allow user namespaces; meshnode doctor there says which)"
	case n.Guest:
		return "it is in another region, which has its own shared tree"
	case needs.WritesTree && n.NoSubmit:
		return "its membership lacks the role submit, which a mount with :rw needs"
	}
	return ""
}

// Stores reports whether the node accepts copies and coordinates jobs.
func (n *Node) Stores() bool { return !n.NoStore && !n.Draining }
