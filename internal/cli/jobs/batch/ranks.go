package batch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// ranksPoll is how often a waiter asks where the ranks of its script run.
const ranksPoll = 2 * time.Second

// checkRanks validates the flags for several nodes, once a script's directives have been applied.
func checkRanks(r protocol.Ranks) error {
	switch {
	case r.Nodes == 0 && r.FirstOnly:
		return clierr.WithHint(errors.New("--first-only applies to a script on several nodes"), "say how many with --nodes")
	case r.Nodes == 0 && r.HostNetwork:
		return clierr.WithHint(errors.New("--host-network applies to a script on several nodes"),
			"say how many with --nodes; a script on one node gets the network with --network")
	}
	return nil
}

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
