package engine

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// breakFlushes makes the node's flushes fail until the returned function is called.
func (n *testNode) breakFlushes(t *testing.T) (mend func()) {
	var isMended atomic.Bool
	n.inLoop(t, func(time.Time, *loop) {
		n.flush = func() error {
			if isMended.Load() {
				return nil
			}
			return errors.New("input/output error")
		}
	})
	return func() { isMended.Store(true) }
}

// acks counts the acknowledgments that reach the peer within a few seconds.
func (p *testPeer) acks() (count int) {
	for deadline := time.After(3 * time.Second); ; {
		select {
		case m := <-p.inbox:
			if _, isAck := m.(*protocol.Ack); isAck {
				count++
			}
		case <-deadline:
			return count
		}
	}
}

func TestReceiptIsAcknowledgedOnlyOnceFlushed(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.hangingJob(t)
		worker := n.addPeer(protocol.RoleWork)
		done := worker.done(t, job, protocol.Key{})

		mend := n.breakFlushes(t)
		worker.send(t, done)
		if got := worker.acks(); got != 0 {
			t.Errorf("got %d acknowledgments without a flush", got)
		}

		mend()
		worker.send(t, done)
		if got := worker.acks(); got != 1 {
			t.Errorf("got %d acknowledgments after a flush, want 1", got)
		}
	})
}

func TestSuccessIsShownOnlyOnceFlushed(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		n := startMesh(t, 1).nodes[0]
		mend := n.breakFlushes(t)
		job := n.submitJob(t, "upper@1")
		await(t, "the job's end", func() bool { return n.Summary(t.Context(), job) != nil })
		if got := n.State(t.Context(), job).State; got != protocol.StateProvisional {
			t.Errorf("the job is %s without a flush", got)
		}

		mend()
		if got := n.State(t.Context(), job).State; got != protocol.StateFinal {
			t.Errorf("the job is %s after a flush", got)
		}
	})
}
