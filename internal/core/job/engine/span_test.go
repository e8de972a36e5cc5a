package engine

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

func TestScriptLearnsThatItIsSuperseded(t *testing.T) {
	for _, superseded := range []bool{false, true} {
		withNode(t, func(t *testing.T, n *testNode) {
			job := n.hangingJob(t)
			var cause error
			await(t, "the task to be stopped", func() bool {
				n.inLoop(t, func(now time.Time, l *loop) {
					started := l.spans.running[jobTask{job: job}]
					if started == nil {
						return
					}
					script := *started.span.manifest // the harness runs no commands
					script.Policy.Script = true
					started.span.manifest = &script
					l.perform(now, l.worker.Released(&protocol.Release{Job: job, Tasks: []protocol.Key{{}}, Superseded: superseded}))
					cause = context.Cause(started.ctx)
				})
				return cause != nil
			})

			if !errors.Is(cause, task.ErrDropped) || errors.Is(cause, task.ErrSuperseded) != superseded {
				t.Errorf("with superseded = %v, the cause is %v", superseded, cause)
			}
		})
	}
}

// No record arrives between the award and the end of the run, so only the start can cause the objection.
func TestSecondRunVoidsTheFailureOfTheFirst(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		m, err := protocol.OpenManifest(n.cloneManifest(t, n.finalJob(t), 0))
		must(t, err)
		m.Stages[0].Steps[0].Func = "hang@1"
		m.Items = 1
		m.Mode = protocol.Provenance
		job := jobtest.Sign(t, n.member, n.Store, m) // it is never committed, so no coordinator offers or ends it
		must(t, n.ensureJob(t.Context(), job, n.id))

		inputs := protocol.Input{CID: m.Stages[0].Splits}
		block := []byte("the item has failed")
		failure := protocol.Receipt{Job: job, Worker: n.id, Block: block, Size: int64(len(block))}
		failure.Result = protocol.NewCID(protocol.CodecRaw, block)
		failure.Inputs = protocol.InputsDigest(0, []protocol.CID{inputs.CID})
		failure.AddOutcome(protocol.Outcome{FailedItems: 1})
		receipts, err := protocol.SignReceipts([]protocol.Receipt{failure}, n.Cluster.Key())
		must(t, err)
		n.Receive(t.Context(), n.id, &protocol.Done{Job: job, Number: 1, Receipts: receipts})
		await(t, "the failure to count", func() bool { return n.State(t.Context(), job).Unwell == 1 })

		award := &protocol.Award{Job: job, Tasks: []protocol.Awarded{{Inputs: []protocol.Input{inputs}}}}
		n.Receive(t.Context(), n.id, award)
		await(t, "the failure to be voided", func() bool {
			st := n.State(t.Context(), job)
			return st.Epoch == 1 && st.Unwell == 0
		})
	})
}
