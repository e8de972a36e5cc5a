package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// DefaultStopTimeout is the default time for the handover after a signal. Service managers wait at
	// least ten seconds before they kill a process.
	DefaultStopTimeout = 8 * time.Second
	MaxStopTimeout     = 24 * time.Hour
	// wrapUpTimeout is the time to save the checkpoints and logs of scripts that have used up the stop timeout.
	wrapUpTimeout = 2 * time.Second
	// shutdownTimeout bounds the shutdown after the stop timeout: wrapUpTimeout, six seconds to kill tasks that
	// do not exit, and a margin for a busy machine.
	shutdownTimeout = 12 * time.Second
)

// awaitExit waits for a stopping node to exit.
func awaitExit(ended <-chan error, stop time.Duration) error {
	select {
	case err := <-ended:
		return err
	case <-time.After(stop + shutdownTimeout):
		return fmt.Errorf("the node did not stop within %v", stop+shutdownTimeout)
	}
}

// HandOver stops the node's tasks and replicates the data that only this node holds, for at most the given time
// and wrapUpTimeout. It reports what went to which node, what remains, and which scripts it had to kill.
func HandOver(n *node.Node, within time.Duration, stderr io.Writer) {
	if within == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	unreported := false // runs have outlasted the drain, so no other node knows how they have ended
	if st := n.Status(); st.Neighbours() == 0 {
		if err := detachJobs(ctx, n); err != nil {
			fmt.Fprintf(stderr, "meshnode: %v\n", err)
		}
		warnLastNode(ctx, n, st, stderr)
	} else {
		drained, err := drainBriefly(n, within)
		reportDrain(n, drained, err, stderr)
		unreported = drained.Running > 0
	}

	_ = n.StopTasks(ctx) // those that take too long are killed
	killed := n.KillScripts()
	fmt.Fprint(stderr, killedText(killed, within))

	// The node exits whether or not the rest succeeds.
	if unreported {
		_, _ = drainBriefly(n, wrapUpTimeout)
	} else if len(killed) > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), wrapUpTimeout)
		defer cancel()
		_ = n.StopTasks(ctx)
	}
}

// killedText lists the scripts that did not get their whole grace period, and says how to allow it.
func killedText(killed []node.KilledScript, within time.Duration) string {
	if len(killed) == 0 {
		return ""
	}
	var text strings.Builder
	var longest time.Duration
	for _, k := range killed {
		fmt.Fprintf(&text, "meshnode: killed a script of job %s (%q) after %v of its --grace of %v; its last checkpoint may be lost\n",
			k.Job, k.Name, k.Allowed.Round(time.Second), k.Grace)
		longest = max(longest, k.Grace)
	}
	fmt.Fprintf(&text, "hint: this node waits for at most %v; to allow more, start it or install its service with --stop-timeout %v\n",
		within, longest+DefaultStopTimeout)
	return text.String()
}

// drainBriefly returns the node's tasks, and copies only the data that no other node has.
func drainBriefly(n *node.Node, within time.Duration) (node.DrainStatus, error) {
	o := node.DrainOptions{Now: true, Force: true, Stay: true, Last: true, Timeout: within}
	return n.Drain(context.Background(), o, nil)
}

// reportDrain prints the outcome of drainBriefly.
func reportDrain(n *node.Node, st node.DrainStatus, err error, stderr io.Writer) {
	if err != nil {
		fmt.Fprintf(stderr, "meshnode: leaving without a handover: %v\n", err)
		return
	}
	known, undone := render.NamesOf(n.Peers()), st.Undone()
	if h := st.Handover; h != nil {
		fmt.Fprint(stderr, handoverText(h, known))
		if h.Count > 0 && (st.Short > 0 || st.Uncommitted == 0) { // the handover report already lists these
			undone = st.Why
		}
	}
	if undone != "" {
		fmt.Fprintf(stderr, "meshnode: not handed over: %s\nhint: it is still in the node's directory; "+
			"start the node again and run: meshnode drain\n", known.Replace(undone))
	}
}

// detachJobs stores the local inputs of this node's attached jobs, so that its next process can continue them. A drain
// does that too.
func detachJobs(ctx context.Context, n *node.Node) (failed error) {
	// A job that is left out says what happened when the node starts again.
	open, _ := n.FindJobs(ctx, node.JobQuery{States: []string{jobquery.Open}, SkipBacklog: true})
	for _, st := range open.Jobs {
		if !st.Uncommitted || st.Submitter != n.ID() {
			continue
		}
		if err := n.Detach(ctx, st.Job); err != nil {
			failed = errors.Join(failed, fmt.Errorf("job %s cannot continue after a restart: %w", st.Job, err))
		}
	}
	return failed
}

// stoppedText names the tasks that a stop ends.
func stoppedText(tasks []api.LocalWork) string {
	var text strings.Builder
	for _, line := range DescribeWork(tasks, false) {
		fmt.Fprintf(&text, "meshnode: stopping %s\n", line)
	}
	if slices.ContainsFunc(tasks, func(t api.LocalWork) bool { return t.Why == "" }) {
		text.WriteString("hint: scripts start again, from their checkpoints if they have any; meshnode restart keeps them running\n")
	}
	return text.String()
}

// handoverText lists the data that was handed over and the data that only this node holds.
func handoverText(h *node.Handover, known render.Names) string {
	var text strings.Builder
	for _, to := range h.To {
		fmt.Fprintf(&text, "meshnode: handed over to %s: %s, %s: %s\n", known.Replace("node "+to.ID.String()),
			render.Roots(to.Count), quantity.FormatBytes(to.Bytes), listRoots(to.Roots, to.Count))
	}
	if h.Count > 0 {
		fmt.Fprintf(&text, "meshnode: unavailable until this node restarts: %s, %s: %s\n",
			render.Roots(h.Count), quantity.FormatBytes(h.Bytes), listRoots(h.Only, h.Count))
	}
	return text.String()
}

// listRoots formats roots, which are the first few out of all.
func listRoots(roots []protocol.CID, all int) string {
	return render.List(slices.Compact(render.Map(roots, protocol.CID.String)), all)
}

// warnLastNode reports the data of the last online node of a region. That data is unavailable until this
// node, or another one with a copy, returns.
func warnLastNode(ctx context.Context, n *node.Node, st node.Status, stderr io.Writer) {
	if roots, size, err := n.Holdings(ctx); err == nil && roots > 0 {
		fmt.Fprintf(stderr, "meshnode: no other node in region %s is online to take over %s (%s) in %s; restart this node to make the data available\n",
			st.Region, render.Roots(roots), quantity.FormatBytes(size), st.Dir)
	} else if err != nil {
		fmt.Fprintf(stderr, "meshnode: no other node in region %s is online to take over the data in %s\n", st.Region, st.Dir)
	}
}
