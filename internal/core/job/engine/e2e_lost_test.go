//go:build e2e

package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// strandedJob returns an at-most-once job with some full source stages, which only an earlier boot of the node may run.
func (n *testNode) strandedJob(t *testing.T, sources int) protocol.CID {
	m := jobtest.Manifest(protocol.MaxOnce)
	zip := protocol.Stage{Name: "zip", Kind: protocol.ZipStage, Tasks: protocol.MaxOnce, Steps: m.Stages[0].Steps}
	var flow []protocol.Stage
	for i := range sources {
		source := m.Stages[0]
		source.Name = fmt.Sprint("source", i)
		flow = append(flow, source)
		zip.From = append(zip.From, i)
	}
	stages, err := scheduler.Lay(append(flow, zip))
	must(t, err)
	m.Stages = stages
	m.Policy.Once = true
	m.Chosen = []protocol.Chosen{{ID: n.id, Boot: n.Cluster.Boot() + 1, Slots: 1}}

	job := jobtest.Sign(t, n.member, n.Store, m)
	must(t, n.ensureJob(t.Context(), job, n.id))
	n.inLoop(t, func(now time.Time, l *loop) {
		l.publish(now, protocol.Fact{Job: job, Kind: protocol.Committed, Copies: 1})
	})
	return job
}

// Three stages have more tasks than a ledger keeps failures.
func TestJobFailsWhenAllItsTasksAreLost(t *testing.T) {
	for _, sources := range []int{2, 3} {
		withNode(t, func(t *testing.T, n *testNode) {
			job := n.strandedJob(t, sources)
			time.Sleep(time.Minute)

			want := fmt.Sprintf("%d of the at-most-once tasks have no result", sources*protocol.MaxOnce)
			if st := n.State(t.Context(), job); st.State != protocol.StateFailed || !strings.Contains(st.Error, want) {
				t.Errorf("with %d sources, the job is %s: %q", sources, st.State, st.Error)
			}
		})
	}
}
