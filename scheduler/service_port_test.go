package scheduler

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

func (u *updateMesh) isPortTaken(node peer.ID) bool {
	hasPort := func(r *updateReplica) bool { return r.node == node && !r.lacksPort }
	listens := func(v *updateVersion) bool { return !v.portless && slices.ContainsFunc(v.replicas, hasPort) }
	return u.fixedPort && slices.ContainsFunc(u.versions, listens)
}

func TestUpdateWithFixedPort(t *testing.T) {
	for _, c := range []struct{ nodes, before, after, fewestReady int }{
		{1, 1, 1, 0}, {2, 1, 1, 1}, {2, 2, 2, 1}, {3, 3, 3, 2}, {4, 3, 3, 3}, {3, 3, 1, 1}, {3, 1, 3, 1}, {1, 2, 2, 0}, {2, 3, 3, 1},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			u := &updateMesh{fixedPort: true}
			next := u.submit(c.after, u.start(t, c.nodes, c.before))
			u.complete(t, next, min(c.nodes, c.after), c.fewestReady)
			u.complete(t, u.submit(c.after, next), min(c.nodes, c.after), min(c.nodes-1, c.after))
		})
	}
}

func TestUpdateWithFixedPortSurvivesNewCoordinators(t *testing.T) {
	for at := time.Second; at < 80*time.Second; at += 7 * time.Second {
		for i := range 2 {
			u := &updateMesh{fixedPort: true}
			next := u.submit(2, u.start(t, 2, 2))
			u.pass(at)
			u.restartCoordinator(u.versions[i])
			u.complete(t, next, 2, 1)
		}
	}
}

func TestBrokenUpdateIsNotTakenForFixedPort(t *testing.T) {
	u := &updateMesh{}
	old := u.start(t, 1, 1)
	first := old.replicas[0]
	broken := u.submit(1, old)
	broken.crashes = true
	u.pass(5 * time.Minute)
	if why := broken.coordinator.State(u.now).Waiting; !strings.HasSuffix(why, "exit status 1") {
		t.Errorf("after the trial, the update waits for %q", why)
	}
	if !slices.Equal(old.replicas, []*updateReplica{first}) || old.coordinator.service.port != portFlexible {
		t.Errorf("the old version has the replicas %v instead of %p, or has had no trial", old.replicas, first)
	}
}

func TestUpdateNeverWaitsForPortInNamespace(t *testing.T) {
	u := &updateMesh{}
	old := u.start(t, 1, 1)
	u.nodes[0].Has.Sandbox = true
	u.nodes[0].Has.Labels = []string{protocol.LabelRankNetwork}
	old.crashes = true // a trial would fail
	u.submit(1, old).crashes = true
	if u.pass(3 * time.Minute); u.fewestReady != 1 {
		t.Error("the old replica was stopped")
	}
}

func TestBrokenUpdateReturnsFixedPort(t *testing.T) {
	u := &updateMesh{fixedPort: true}
	old := u.start(t, 1, 1)
	broken := u.submit(1, old)
	broken.crashes = true
	u.pass(2 * time.Minute)
	u.fewestReady = math.MaxInt
	if u.pass(2 * loanPause); u.fewestReady != 1 {
		t.Error("the old version has not kept serving")
	}
	u.complete(t, u.submit(1, broken, old), 1, 0)
}

func TestServiceExplainsFixedPort(t *testing.T) {
	u := &updateMesh{fixedPort: true}
	v := u.start(t, 1, 2)
	u.pass(time.Minute)
	if st := v.coordinator.State(u.now); st.Service.Ready != 1 || !strings.HasPrefix(st.Waiting, fixedPortHint) {
		t.Errorf("the service is %+v, and waits for %q", st.Service, st.Waiting)
	}
}

func TestUpdateOfUnfinishedUpdateWithFixedPort(t *testing.T) {
	for at := time.Second; at < 80*time.Second; at += 7 * time.Second {
		u := &updateMesh{fixedPort: true}
		first := u.start(t, 2, 2)
		second := u.submit(2, first)
		u.pass(at)
		u.complete(t, u.submit(2, second, first), 2, 1)
	}
}

func TestUpdateGetsRoomWithFixedPort(t *testing.T) {
	u := &updateMesh{fixedPort: true, require: protocol.Require{Cores: 2}}
	next := u.submit(1, u.start(t, 1, 1))
	u.await(t, "the trial", 2*time.Minute, func() bool { return next.coordinator.service.port == portFixed })
	u.fixedPort = false
	u.require.Cores = 1
	queued := u.submit(4)
	u.await(t, "the update", time.Minute, func() bool { return next.ready() == 1 && queued.ready() == 2 })
}

func TestUpdateExplainsTakenPort(t *testing.T) {
	u := &updateMesh{fixedPort: true}
	next := u.submit(1, u.start(t, 1, 1))
	explains := func() bool { return strings.Contains(next.coordinator.State(u.now).Waiting, takenPortHint) }
	u.await(t, "the hint", time.Minute, explains)
	if restarts := next.coordinator.State(u.now).Service.Restarts; restarts != 1 {
		t.Errorf("the hint came after %d restarts", restarts)
	}
	u.complete(t, next, 1, 0)
	if explains() {
		t.Error("the hint has outlasted the update")
	}
}

func TestUpdateThatCannotRunLeavesFixedPort(t *testing.T) {
	for _, exit := range []protocol.Failure{
		{Kind: protocol.FailExit, Code: statusNotFound}, {Kind: protocol.FailExit, Code: statusNotExecutable},
		{Kind: protocol.FailLoad}, {Kind: protocol.FailHost},
	} {
		u := &updateMesh{fixedPort: true}
		old := u.start(t, 1, 1)
		broken := u.submit(1, old)
		broken.crashes = true
		broken.exit = exit
		if u.pass(3 * time.Minute); u.fewestReady != 1 {
			t.Errorf("%s %d: the old replica was stopped", exit.Kind, exit.Code)
		}
		u.complete(t, u.submit(1, broken, old), 1, 0)
	}
}
