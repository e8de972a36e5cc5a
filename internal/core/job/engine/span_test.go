package engine

import (
	"context"
	"errors"
	"testing"
	"time"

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
