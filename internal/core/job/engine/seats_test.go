package engine

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// rankedJob stores the manifest of a script. The job is not committed, so no node offers it.
func (n *testNode) rankedJob(t *testing.T, ranks int) (protocol.CID, *protocol.Manifest) {
	t.Helper()
	m := jobtest.Manifest(1)
	m.Stages[0].Steps[0].Func = "hang@1"
	m.Submitter, m.Policy.Script, m.Ranks.Nodes, m.Require.Memory = n.id, true, ranks, 1<<20
	m.Created = time.Now()
	doc, err := protocol.SignManifest(*m, n.Cluster.Key())
	must(t, err)
	must(t, n.Store.Put(t.Context(), protocol.JobID(doc), doc))
	return protocol.JobID(doc), m
}

// askSeat plays both the coordinator and the first rank's node, and returns the answer.
func (p *testPeer) askSeat(t *testing.T, job protocol.CID, m *protocol.Manifest, attempt uint64) protocol.SeatStep {
	t.Helper()
	offer := &protocol.Offer{Job: job, Reservation: 1, Tasks: 1, Turn: scheduler.TurnOf(m, 0, 0), Seat: &protocol.SeatOffer{Attempt: attempt}}
	offer.Turn.Memory = 0 // the manifest counts
	p.send(t, offer, &protocol.Seat{Job: job, Attempt: attempt, Step: protocol.SeatAsk, Coordinator: p.Cluster.ID()})
	for deadline := time.After(meshtest.Timeout); ; {
		select {
		case message := <-p.inbox:
			if answer, ok := message.(*protocol.Seat); ok {
				return answer.Step
			}
		case <-deadline:
			t.Fatal("the request for a seat has no answer")
		}
	}
}

func TestRunSeat(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, m := n.rankedJob(t, 2)
		if err := n.Runnable(t.Context(), m); !errors.Is(err, api.ErrNoCapableNode) || !strings.Contains(err.Error(), "needs 2 nodes at once, but only 1") {
			t.Errorf("two ranks on one node: %v", err)
		}
		if answer := n.addPeer(protocol.RoleSubmit).askSeat(t, job, m, 1); answer != protocol.SeatRefused {
			t.Errorf("a member that may not work gets the answer %d", answer)
		}
		await(t, "the reservation to expire", func() (idle bool) {
			n.inLoop(t, func(_ time.Time, l *loop) { idle = !l.worker.Waiting() })
			return idle
		})
		p := n.addPeer(protocol.RoleWork)
		if answer := p.askSeat(t, job, m, 2); answer != protocol.SeatHeld {
			t.Fatalf("a worker gets the answer %d", answer)
		}
		runSeat := func(attempt uint64) error {
			return n.RunSeat(t.Context(), p.Cluster.ID(), job, protocol.Key{}, attempt, func(ctx context.Context, w task.Work) *protocol.Failure {
				if running, _ := n.Load(ctx); running != 1 || w.Grant.Memory != m.Require.Memory {
					t.Errorf("%d tasks run, and the rank has %+v", running, w.Grant)
				}
				must(t, n.SetPaused(t.Context(), true))
				if ctx.Err() == nil || task.IsDropped(ctx) {
					t.Errorf("after a pause, the rank's context has the cause %v", context.Cause(ctx))
				}
				return nil
			})
		}
		if err := runSeat(1); !errors.Is(err, errNoSeat) {
			t.Errorf("the seat of another attempt: %v", err)
		}
		must(t, runSeat(2))
		if running, _ := n.Load(t.Context()); running != 0 || !errors.Is(runSeat(2), errNoSeat) {
			t.Error("the seat outlasts its rank")
		}
	})
}

func TestOffersOfSeatsNeedAManifest(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		p := n.addPeer(protocol.RoleWork)
		offer := func(job protocol.CID) (waits bool) {
			forged := protocol.Turn{Script: true, Cores: 1, Submitted: time.Now()}
			n.Receive(t.Context(), p.Cluster.ID(), &protocol.Offer{Job: job, Reservation: 1, Tasks: 1, Turn: forged, Seat: &protocol.SeatOffer{Attempt: 1}})
			n.inLoop(t, func(_ time.Time, l *loop) { waits = l.worker.Waiting() })
			return waits
		}
		if offer(protocol.JobID([]byte("unsigned"))) {
			t.Error("a job without a manifest holds room")
		}
		if plain, _ := n.rankedJob(t, 0); offer(plain) {
			t.Error("a job without ranks holds a seat")
		}
		ranked, _ := n.rankedJob(t, 2)
		await(t, "a ticket for the job with ranks", func() bool { return offer(ranked) })
	})
}
