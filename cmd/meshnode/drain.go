package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/advice"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/progress"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/quantity"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

// endWithin bounds the wait for a node to exit after it has left the mesh.
const endWithin = 15 * time.Second

// drainOptions are the flags of drain.
type drainOptions struct {
	node.DrainOptions
	timeout flagvalue.Duration
	cancel  bool
	asJSON  bool
}

func newDrain(a *app) *cobra.Command {
	o := &drainOptions{}
	cmd := &cobra.Command{
		Use:   "drain",
		Short: "Move this node's work and data to other nodes, then stop it",
		Long: `Move this node's work and data to other nodes, then stop it.

Drain a node before you retire its machine or take it offline for a long time. It
accepts no new work, finishes its running tasks, replicates its data, leaves the mesh and
exits. It deletes nothing, so you can start it again later.

If some data cannot be moved, the node stays in the mesh and the exit status is 1. After
that, or after Ctrl-C, drain it again or return it to service with --cancel.`,
		Example: `# Drain the node and stop it.
meshnode drain
# Do not wait for running tasks, and leave after at most five minutes.
meshnode drain --now --force --timeout 5m
# Take the node out of service for maintenance, then return it.
meshnode drain --stay
meshnode drain --cancel`,
		Args: exactly(0, "no arguments"),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := o.check(cmd); err != nil {
			return clierr.Usage(cmd, err)
		}
		return a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			if o.cancel {
				return undrain(cmd, c)
			}
			return o.run(cmd, a, c)
		})(cmd, args)
	}
	f := cmd.Flags()
	f.BoolVar(&o.Stay, "stay", false, "keep the drained node in the mesh until --cancel or a restart")
	f.BoolVar(&o.Now, "now", false, "reschedule running tasks instead of letting them finish")
	f.BoolVar(&o.Force, "force", false, "leave even if some data could not be moved")
	f.Var(&o.timeout, "timeout", "give up after this time, such as 90s or 10m; with --force, leave then (default: no limit)")
	f.BoolVar(&o.cancel, "cancel", false, "stop any drain in progress and return the node to service")
	jsonFlag(cmd, &o.asJSON)
	return cmd
}

func (o *drainOptions) check(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	switch {
	case o.cancel && (o.Stay || o.Now || o.Force || o.asJSON || changed("timeout")):
		return errors.New("--cancel cannot be combined with other flags")
	case changed("timeout") && o.timeout <= 0:
		return errors.New("--timeout must be positive, such as 10m")
	}
	o.Timeout = time.Duration(o.timeout)
	return nil
}

func undrain(cmd *cobra.Command, c *localapi.Client) error {
	if err := route.Undrain.Call(cmd.Context(), c, route.None{}); err != nil {
		return err
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), "the node is back in service")
	return err
}

// run drains the node and waits for it to exit.
func (o *drainOptions) run(cmd *cobra.Command, a *app, c *localapi.Client) error {
	show := progress.New(os.Stderr, "draining")
	if peers, err := c.Peers(cmd.Context()); err == nil {
		show.Names = render.NamesOf(peers)
	}
	st, err := route.Drain.Call(cmd.Context(), c, o.DrainOptions, show.Drain)
	show.Close()
	var signal *clierr.SignalError
	switch {
	case errors.As(err, &signal):
		return clierr.WithHint(err, "the node is still in the mesh but accepts no work; continue with: "+a.Command()+" drain; or return it to service with: "+a.Command()+" drain --cancel")
	case err != nil && o.asJSON && st.Phase != "":
		if e := render.JSON(cmd.OutOrStdout(), st); e != nil {
			return e
		}
	}
	if err != nil {
		return advice.Drain(a.Home, errors.New(show.Names.Replace(err.Error())), err)
	}
	if st.Left {
		ctx, cancel := context.WithTimeout(cmd.Context(), endWithin)
		defer cancel()
		if !c.WaitGone(ctx) {
			return clierr.WithHint(fmt.Errorf("the node left the mesh but did not exit within %v", endWithin), "stop its process with SIGTERM or Ctrl-C")
		}
	}
	if o.asJSON {
		return render.JSON(cmd.OutOrStdout(), st)
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), drainSummary(st, show.Names))
	return err
}

// drainSummary summarizes a finished drain.
func drainSummary(st node.DrainStatus, known render.Names) string {
	text := heldByText(st.Copies) + ": " + render.Roots(st.Held)
	if st.Moved > 0 {
		text += ", " + quantity.FormatBytes(st.Moved)
	}
	if undone := st.Undone(); undone != "" {
		text += "; not done: " + known.Replace(undone)
	}
	if st.Left {
		return text + "\nthe node has left the mesh and stopped"
	}
	return text + "\nthe node stays in the mesh but accepts no work until you run: meshnode drain --cancel"
}

// heldByText describes the minimum number of other nodes that hold this node's data.
func heldByText(nodes int) string {
	switch nodes {
	case 0: // the node had no data
		return "held by other nodes"
	case 1:
		return "held by only one other node, so a single failure can lose it"
	}
	return fmt.Sprintf("each held by at least %d other nodes", nodes)
}
