package daemon

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// DefaultStopTimeout is the default time for the handover after a signal. Service managers wait at
	// least ten seconds before they kill a process.
	DefaultStopTimeout = 8 * time.Second
	MaxStopTimeout     = 24 * time.Hour
	// shutdownTimeout bounds the shutdown after the handover: six seconds to kill tasks that do not
	// exit, plus a margin for a busy machine.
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

// handOver replicates the data that only this node holds, for at most the given time. It reports
// what went to which node and what remains.
func handOver(n *node.Node, within time.Duration, stderr io.Writer) {
	if within == 0 {
		return
	}
	if st := n.Status(); st.Neighbours() == 0 {
		ctx, cancel := context.WithTimeout(context.Background(), within)
		defer cancel()
		detachJobs(ctx, n, stderr)
		warnLastNode(ctx, n, st, stderr)
		_ = n.StopTasks(ctx) // those that take too long are killed
		return
	}
	o := node.DrainOptions{Now: true, Force: true, Stay: true, Last: true, Timeout: within}
	st, err := n.Drain(context.Background(), o, nil)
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

// detachJobs stores the local inputs of attached jobs, so that the next start can continue them. A drain
// does that too.
func detachJobs(ctx context.Context, n *node.Node, stderr io.Writer) {
	jobs, _ := n.Jobs(ctx) // a job that is left out says what happened when the node starts again
	for _, st := range jobs {
		if !st.Uncommitted {
			continue
		}
		if err := n.Detach(ctx, st.Job); err != nil {
			fmt.Fprintf(stderr, "meshnode: job %s cannot continue after a restart: %v\n", st.Job, err)
		}
	}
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
