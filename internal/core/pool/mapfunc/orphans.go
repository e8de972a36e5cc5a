package mapfunc

import (
	"context"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

// parallelCancels bounds the orphans of one run that are canceled at once.
const parallelCancels = 16

// Adopt cancels the jobs that a run has left behind: at once if it was canceled, and otherwise when its job is. It
// works in the background, for as long as this node runs.
func (m *Mesh) Adopt(orphans scope.Orphans) {
	m.Group.Run(func(ctx context.Context) {
		if orphans.Parent.Defined() {
			if st, err := m.Jobs.Wait(ctx, orphans.Parent, nil); err != nil || st.State != protocol.StateCancelled {
				return
			}
		}
		fanout.Each(parallelCancels, orphans.Jobs, func(_ int, job protocol.CID) { m.Abandon(ctx, job) })
	})
}
