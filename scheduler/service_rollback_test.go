package scheduler

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// queueOtherJob submits a job that takes any room that becomes free, and needs no port.
func (u *updateMesh) queueOtherJob() { u.submit(4).portless = true }

func TestRolledBackUpdateStartsWithoutPredecessor(t *testing.T) {
	u := &updateMesh{fixedPort: true}
	old := u.start(t, 1, 1)
	next := u.submit(1, old)
	next.hangs = true
	u.await(t, "the rollback", 3*time.Minute, next.coordinator.service.rollout.isRolledBack)
	u.pass(time.Minute)
	next.hangs = false
	u.record(old, protocol.Fact{Kind: protocol.Cancelled})
	u.complete(t, next, 1, 0)
}

func TestSlowUpdateGoesOnWhileOldReplicaServes(t *testing.T) {
	u := &updateMesh{fixedPort: true}
	next := u.submit(2, u.start(t, 2, 2))
	next.hangs = true
	u.pass(5 * outageStartup)
	next.hangs = false
	u.complete(t, next, 2, 1)
}

func TestBrokenUpdatePassesRoomBack(t *testing.T) {
	u, old := newUpdateMesh(t, 1, 1)
	broken := u.submit(1, old)
	broken.crashes = true
	u.await(t, "the loan", time.Minute, func() bool { return len(broken.replicas) == 1 })
	u.queueOtherJob()
	u.await(t, "the old version", time.Minute, func() bool { return old.ready() == 1 })
}

func TestTrialGetsRoomOfUpdate(t *testing.T) {
	u := &updateMesh{fixedPort: true, require: protocol.Require{Cores: 2}}
	old := u.start(t, 1, 1)
	next := u.submit(1, old)
	u.await(t, "the first attempt", time.Minute, func() bool { return len(next.replicas) == 1 })
	u.queueOtherJob()
	u.await(t, "the update", 2*time.Minute, old.hasEnded)
}
