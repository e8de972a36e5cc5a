package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

const (
	// vacateWithin is how long pause waits for running work to stop. Pool calls get five seconds.
	vacateWithin = 7 * time.Second
	vacatePoll   = 100 * time.Millisecond
)

func newPause(a *app) *cobra.Command {
	var length time.Duration
	return a.define(command{
		use:   "pause [TIME]",
		short: "Stop running tasks on this machine for a while",
		details: `The node accepts no new work for TIME, or until meshnode resume, even if it restarts. It
stays in the mesh and keeps its data. A job that only this node can run waits.

Running tasks and pool calls start again on other nodes, as if this node were lost.
Commands run with --once and Python processes cannot be repeated, so they run to their
end.`,
		example: "meshnode pause\nmeshnode pause 2h",
		args:    cobra.MaximumNArgs(1),
		check: func(x *invocation) (err error) {
			if len(x.args) > 0 {
				if length, err = quantity.Period(x.args[0]); err != nil || length <= 0 {
					return fmt.Errorf("TIME must be a positive duration such as 30m, 2h or 1d, not %q", x.args[0])
				}
			}
			return nil
		},
		onNode: func(x *invocation) error {
			if err := route.Pause.Call(x.ctx, x.node, route.Duration{For: length}); err != nil {
				return err
			}
			st, err := awaitVacated(x.ctx, x.node)
			if err != nil {
				return err
			}
			text := pauseText(st)
			if st.Paused != nil && st.Running > 0 {
				text += fmt.Sprintf("\nstill running: %s, such as --once commands or Python processes; to end them, run: %s stop",
					quantity.Count(st.Running, "task"), x.Command())
			}
			return x.println(text)
		},
	})
}

// awaitVacated returns the node's status once it runs nothing, or after vacateWithin.
func awaitVacated(ctx context.Context, c *localapi.Client) (node.Status, error) {
	for began := time.Now(); ; lifetime.Sleep(ctx, vacatePoll) {
		st, err := c.Status(ctx)
		stillVacating := st.Running != 0 && st.Paused != nil
		if err != nil || !stillVacating || time.Since(began) >= vacateWithin {
			return st, err
		}
	}
}

func newResume(a *app) *cobra.Command {
	return a.define(command{
		use:     "resume",
		short:   "Let a paused node run tasks again",
		details: `A node that was started with --when-idle still waits until the machine is idle.`,
		example: "meshnode resume",
		onNode: func(x *invocation) error {
			if err := route.Resume.Call(x.ctx, x.node, route.None{}); err != nil {
				return err
			}
			st, err := x.node.Status(x.ctx)
			if err != nil {
				return err
			}
			return x.println(pauseText(st))
		},
	})
}

// pauseText says whether a node accepts work.
func pauseText(st node.Status) string {
	switch {
	case st.Paused != nil:
		return "the node is paused " + st.Paused.String()
	case st.Draining:
		return "the node is not paused, but accepts no work until you run: meshnode drain --cancel"
	}
	return "the node accepts work"
}
