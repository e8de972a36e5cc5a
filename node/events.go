package node

import (
	"context"

	"github.com/meshnode/meshnode/api"
)

// MeshEvent is something that the operator of a mesh should know. See [api.MeshEvent].
type MeshEvent = api.MeshEvent

// EventCounts sums up the events that a node has recorded. See [api.EventCounts].
type EventCounts = api.EventCounts

// Events calls each with up to last recorded events of this node's region, then with those that it has missed since
// it last had a listener, and then with new ones. It returns when each fails or falls thousands of events behind,
// ctx is done or the node stops. It fails with ErrInput if last is negative.
func (n *Node) Events(ctx context.Context, last int, each func(MeshEvent) error) error {
	if n.features.events == nil {
		return lacks("events")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(n.core.Group.Context(), cancel)
	defer stop()

	err := n.features.events.Follow(ctx, last, each)
	if stopped := n.core.Group.Err(); stopped != nil {
		return stopped
	}
	return err
}

// EventCounts returns the sums of the recorded events. The node then records events for 15 minutes, even without
// another listener.
func (n *Node) EventCounts() EventCounts {
	if n.features.events == nil {
		return EventCounts{}
	}
	return n.features.events.Counts()
}
