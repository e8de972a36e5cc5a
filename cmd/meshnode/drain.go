package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

const (
	// endWithin bounds the wait for a node to exit after it has left the mesh.
	endWithin = 15 * time.Second
	// suggestNowAfter is how long a drain waits for tasks before it says how to move them.
	suggestNowAfter = 10 * time.Second
)

// drainOptions are the flags of drain.
type drainOptions struct {
	node.DrainOptions
	cancel bool
}

func newDrain(a *app) *cobra.Command {
	o := &drainOptions{}
	cmd := a.define(command{
		use:   "drain",
		short: "Move this node's work and data to other nodes, then stop it",
		details: `Drain a node before you retire its machine or take it offline for a long time. It
accepts no new work, finishes its running tasks, replicates its data, leaves the mesh and
exits. It deletes nothing, so you can start it again later. The other nodes read and verify
every copy that the drain counts. Preemptible scripts are stopped at once, and run elsewhere.

If some data would have too few copies, the node stays in the mesh and the exit status is 1.
If the other nodes are full, it returns to service. After any other failure, or after Ctrl-C,
drain it again or return it to service with --cancel.`,
		example: `# Drain the node and stop it.
meshnode drain
# Do not wait for running tasks, and leave after at most five minutes.
meshnode drain --now --force --timeout 5m
# Take the node out of service for maintenance, then return it.
meshnode drain --stay
meshnode drain --cancel`,
		check: o.check,
		onNode: func(x *invocation) error {
			if !o.cancel {
				return o.run(x)
			}
			if err := route.Undrain.Call(x.ctx, x.node, route.None{}); err != nil {
				return err
			}
			return x.println("the node is back in service")
		},
		json: true,
	})
	f := cmd.Flags()
	f.BoolVar(&o.Stay, "stay", false, "keep the drained node in the mesh until --cancel or a restart")
	f.BoolVar(&o.Now, "now", false, "reschedule running tasks instead of letting them finish")
	f.BoolVar(&o.Force, "force", false, "leave even if some data could not be moved")
	f.Var(flagvalue.Duration(&o.Timeout), "timeout", "give up after this time, such as 90s or 10m; with --force, leave then (default: no limit)")
	f.BoolVar(&o.cancel, "cancel", false, "stop any drain in progress and return the node to service")
	return cmd
}

func (o *drainOptions) check(x *invocation) error {
	changesDrain := o.Stay || o.Now || o.Force
	otherFlags := changesDrain || x.json || x.changed("timeout")
	switch {
	case o.cancel && otherFlags:
		return errors.New("--cancel cannot be combined with other flags")
	case x.changed("timeout") && o.Timeout <= 0:
		return errors.New("--timeout must be positive, such as 10m")
	}
	return nil
}

// run drains the node and waits for it to exit.
func (o *drainOptions) run(x *invocation) error {
	show := progress.New(os.Stderr, "draining")
	if peers, err := x.node.Peers(x.ctx); err == nil {
		show.Names = render.NamesOf(peers)
	}
	began, suggested := time.Now(), o.Now
	st, err := route.Drain.Call(x.ctx, x.node, o.DrainOptions, func(st node.DrainStatus) {
		if !suggested && st.Running > 0 && time.Since(began) > suggestNowAfter {
			suggested = true
			show.Note("meshnode: note: some tasks, such as actors, never finish; to move them, press Ctrl-C and run: " + x.Command() + " drain --now")
		}
		show.Drain(st)
	})
	show.Close()
	switch {
	case errors.As(err, new(*clierr.SignalError)):
		return cause.WithHint(err, "the node is still in the mesh but accepts no work; continue with: "+
			x.Command()+" drain; or return it to service with: "+x.Command()+" drain --cancel")
	case err != nil && x.json && st.Phase != "":
		if e := render.JSON(x.out, st); e != nil {
			return e
		}
	}
	if st.Blocked != nil {
		fmt.Fprintln(os.Stderr, "meshnode: warning: "+blockedText(st.Blocked))
	}
	if err != nil {
		return advice.Drain(x.Home, st, errors.New(show.Names.Replace(err.Error())), err)
	}
	if st.Left {
		ctx, cancel := context.WithTimeout(x.ctx, endWithin)
		defer cancel()
		if !x.node.WaitGone(ctx) {
			return cause.WithHint(fmt.Errorf("the node left the mesh but did not exit within %v", endWithin), "stop its process with SIGTERM or Ctrl-C")
		}
	}
	if x.json {
		return render.JSON(x.out, st)
	}
	return x.println(drainSummary(st, show.Names))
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

// blockedText names the jobs that wait for a drained node.
func blockedText(blocked *node.BlockedJobs) string {
	var names []string
	for _, j := range blocked.Jobs {
		names = append(names, fmt.Sprintf("%q (%s)", j.Name, j.Job))
	}
	if more := blocked.Count - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return "too few other online nodes can decrypt the secrets or variables of these jobs and run them: " + strings.Join(names, ", ") +
		"; they wait until such a node or this one is back in service, so submit them again if neither will be"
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
