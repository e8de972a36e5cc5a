package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/lifetime"
	"github.com/meshnode/meshnode/internal/quantity"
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
	cmd := &cobra.Command{
		Use:   "pause [TIME]",
		Short: "Stop running tasks on this machine for a while",
		Long: `Stop running tasks on this machine for a while.

The node accepts no new work for TIME, or until meshnode resume, even if it restarts. It
stays in the mesh and keeps its data. A job that only this node can run waits.

Running tasks and pool calls start again on other nodes, as if this node were lost.
Commands run with --once and Python processes cannot be repeated, so they run to their
end.`,
		Example: "meshnode pause\nmeshnode pause 2h",
		Args:    cobra.MaximumNArgs(1),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		var length time.Duration
		if len(args) > 0 {
			if length, err = quantity.Period(args[0]); err != nil || length <= 0 {
				return clierr.Usage(cmd, fmt.Errorf("TIME must be a positive duration such as 30m, 2h or 1d, not %q", args[0]))
			}
		}
		return a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			if err := route.Pause.Call(cmd.Context(), c, route.Duration{For: length}); err != nil {
				return err
			}
			st, err := awaitVacated(cmd.Context(), c)
			if err != nil {
				return err
			}
			text := pauseText(st)
			if st.Paused != nil && st.Running > 0 {
				text += fmt.Sprintf("\nstill running: %s, such as --once commands or Python processes; to end them, run: %s stop", render.Count(st.Running, "task"), a.Command())
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), text)
			return err
		})(cmd, args)
	}
	return cmd
}

// awaitVacated returns the node's status once it runs nothing, or after vacateWithin.
func awaitVacated(ctx context.Context, c *localapi.Client) (node.Status, error) {
	for began := time.Now(); ; lifetime.Sleep(ctx, vacatePoll) {
		st, err := c.Status(ctx)
		if err != nil || st.Running == 0 || st.Paused == nil || time.Since(began) >= vacateWithin {
			return st, err
		}
	}
}

func newResume(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "resume",
		Short: "Let a paused node run tasks again",
		Long: `Let a paused node run tasks again.

A node that was started with --when-idle still waits until the machine is idle.`,
		Example: "meshnode resume",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			if err := route.Resume.Call(cmd.Context(), c, route.None{}); err != nil {
				return err
			}
			st, err := c.Status(cmd.Context())
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), pauseText(st))
			return err
		}),
	}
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
