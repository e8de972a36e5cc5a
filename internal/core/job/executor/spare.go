package executor

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/exchange"
	"github.com/meshnode/meshnode/internal/core/task"
)

// SpareSubmitter returns the context for a task. If its job has shared files, it fetches from the submitter only what
// no other node has, because the submitter often has the slowest link.
func SpareSubmitter(ctx context.Context, w *task.Work) context.Context {
	m := w.Manifest
	if !m.Stages[w.Task.Stage].IsSource() || len(m.SharedFiles()) == 0 {
		return ctx
	}

	othersHold := !m.Early // the inputs of a script's later ranks name no holders
	if holders := namedHolders(w.Inputs); len(holders) > 0 {
		othersHold = slices.ContainsFunc(holders, func(id peer.ID) bool { return id != m.Submitter })
	}
	return exchange.WithSpared(ctx, exchange.Spared{Peer: m.Submitter, Last: othersHold})
}
