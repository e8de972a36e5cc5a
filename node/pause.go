package node

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/api"
)

// Pause describes why a node accepts no work. See [api.Pause].
type Pause = api.Pause

// Pause gives the machine back to its owner for d, or until Resume if d is 0, even if the node
// restarts. The node accepts no tasks or calls, and those that it is running start again on other
// nodes. At-most-once tasks and processes cannot, so they run to their end. The node still stores data
// and coordinates jobs. Pause fails with ErrInput if d is negative.
func (n *Node) Pause(ctx context.Context, d time.Duration) error { return n.core.Pause.Pause(ctx, d) }

// Resume ends a Pause. With Config.WhenIdle, the node stays paused until the machine is idle.
func (n *Node) Resume(ctx context.Context) error { return n.core.Pause.Resume(ctx) }
