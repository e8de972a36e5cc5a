package batch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// ranksPoll is how often a waiter asks where the ranks of its script run.
const ranksPoll = 2 * time.Second

// noteRanks says where the ranks of a single script run, and which of their links are slow, until ctx is done. It
// speaks again when they have moved.
func (w *waiter) noteRanks(ctx context.Context, job protocol.CID) {
	if w.job.Spec.Ranks.Nodes < 2 || len(w.indexes) > 1 {
		return
	}
	var nodes []string
	notedLinks := false
	for lifetime.Sleep(ctx, ranksPoll) {
		st, err := w.client.JobStatus(ctx, job)
		if err != nil || len(st.Attempts) != 1 {
			continue
		}
		a := st.Attempts[0]
		if now := render.RankNodes(a, w.names); !slices.Equal(now, nodes) {
			nodes, notedLinks = now, false
			w.note("the ranks run on " + render.RankList(a, w.names))
		}
		if len(a.Links) > 0 && !notedLinks {
			notedLinks = true
			w.note(render.SlowLinks(a))
		}
	}
}

// rankHint returns a hint if a failed rank may have missed what another rank has created, and otherwise "".
func (w *waiter) rankHint() string {
	if w.job.Spec.Ranks.Nodes < 2 || !w.job.MissedOwn(w.stderr.missed.String(), w.returned) {
		return ""
	}
	return "each rank has its own copy of the files, and does not see what the others create: " +
		"make output directories before you submit, or share one with --mount mesh:/DIR:/DIR:rw"
}

// onEachNode completes the description of what a task reserves.
func onEachNode(r protocol.Ranks) string {
	if r.Nodes < 2 {
		return ""
	}
	return fmt.Sprintf(" on each of %d nodes", r.Nodes)
}
