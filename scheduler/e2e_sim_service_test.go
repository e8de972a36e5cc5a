//go:build e2e

package scheduler

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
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

func TestUpdateThatIsNeverReadyRollsBack(t *testing.T) {
	gpu := protocol.Require{MilliGPUs: 1000}
	for name, c := range map[string]struct {
		mesh   updateMesh
		period time.Duration
	}{
		"port":              {updateMesh{fixedPort: true}, outageStartup},
		"port with startup": {updateMesh{fixedPort: true, startup: 5 * time.Minute}, 5 * time.Minute},
		"room":              {updateMesh{require: gpu}, worker.DefaultStartup},
		"room with startup": {updateMesh{require: gpu, startup: 5 * time.Minute}, 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			u := &c.mesh
			old := u.start(t, 1, 1)
			next := u.submit(1, old)
			next.hangs = true
			u.await(t, "the loan", 2*time.Minute, func() bool { return old.ready() == 0 && len(next.replicas) == 1 })
			u.queueOtherJob()
			if u.pass(c.period - time.Second); len(old.replicas) > 0 {
				t.Fatal("the update was rolled back early")
			}
			u.await(t, "the old version", 20*time.Second, func() bool { return old.ready() == 1 })

			u.record(u.versions[2], protocol.Fact{Kind: protocol.Cancelled})
			u.fewestReady = math.MaxInt
			u.pass(2 * loanPause)
			st := next.coordinator.State(u.now)
			if u.fewestReady != 1 || !st.Service.CrashLoop || !strings.Contains(st.Waiting, "--startup") {
				t.Errorf("%d replicas stayed ready, and the update is %+v: %s", u.fewestReady, st.Service, st.Waiting)
			}
			u.complete(t, u.submit(1, next, old), 1, 0)
		})
	}
}
