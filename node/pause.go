package node

import (
	"context"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/doctor/idle"
	"github.com/meshnode/meshnode/internal/job/pause"
)

// Pause describes why a node accepts no work. See [api.Pause].
type Pause = api.Pause

// Pause gives the machine back to its owner for d, or until Resume if d is 0, even if the node
// restarts. The node accepts no tasks or calls, and those that it is running start again on other
// nodes. At-most-once tasks and processes cannot, so they run to their end. The node still stores data
// and coordinates jobs. Pause fails with ErrInput if d is negative.
func (n *Node) Pause(ctx context.Context, d time.Duration) error { return n.pause.Pause(ctx, d) }

// Resume ends a Pause. With Config.WhenIdle, the node stays paused until the machine is idle.
func (n *Node) Resume(ctx context.Context) error { return n.pause.Resume(ctx) }

// openPause restores a pause, and prepares to watch the machine if the node works only when it is idle.
func (n *Node) openPause() (err error) {
	cfg := pause.Config{Dir: n.cfg.Dir, Worker: n.engine, Members: n.mesh, Logger: n.cfg.Logger}
	if n.cfg.WhenIdle {
		if cfg.Busy, cfg.Watch, err = idle.Watch(idle.NewSampler(), n.cfg.Logger); err != nil {
			return fmt.Errorf("cannot tell when this machine is idle: %w", err)
		}
	}
	n.pause = pause.New(cfg)
	n.engine.StartPaused(n.pause.State() != nil)
	return nil
}
