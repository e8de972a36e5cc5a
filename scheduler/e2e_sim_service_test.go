//go:build e2e

package scheduler

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestServiceStaysBounded(t *testing.T) {
	t.Parallel()
	const restarts = 10_000
	c := serviceScenario(7, 2, protocol.Service{Min: protocol.MaxReplicas, Max: protocol.MaxReplicas})
	c.service.slots = protocol.MaxReplicas
	c.service.exitsAfter = func(*simNode) time.Duration { return 10 * time.Millisecond }
	s := newSim(c)
	for s.status().Service.Restarts < restarts {
		if s.elapse(time.Minute); s.now.Sub(s.start) > 2*time.Hour {
			t.Fatalf("the service is %+v", s.status().Service)
		}
	}
	s.each(up, func(n *simNode) {
		if len(n.disk.facts) != 1 || len(n.disk.receipts)+len(n.disk.blocks) > 0 {
			t.Errorf("a node has stored %d facts, %d receipts and %d blocks", len(n.disk.facts), len(n.disk.receipts), len(n.disk.blocks))
		}
		r := &n.coordinator.service.restarts
		if len(r.exits) > KeptExits || len(r.delays) > protocol.MaxReplicas || len(n.coordinator.History()) > protocol.MaxStory {
			t.Errorf("a coordinator has %d exits, %d delays and %d events", len(r.exits), len(r.delays), len(n.coordinator.History()))
		}
		if held := n.worker.Held(); held > protocol.MaxReplicas {
			t.Errorf("a worker holds %d tasks", held)
		}
	})
}
