package engine

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/protocol"
)

// heartbeater sends this node's heartbeats and its load, and passes the heartbeats of others to the
// coordinators. The loop owns it.
//
// A recipient gets one heartbeat in each round, within the protocol's limits. If the jobs do not all
// fit, they take turns.
type heartbeater struct {
	*deps
	loop     *loop
	sent     time.Time // of the last round
	firstJob int       // the index of the job with which the next round begins
	owed     []peer.ID // see owe

	coordinated pingRound // has only the lists of jobs
	version     uint64    // of the open jobs in those lists
	isTransient bool      // the lists hold for only one round
}

// sendAll tells the coordinators of this node's tasks, and its fellow coordinators, that it
// is alive and what it holds.
func (hb *heartbeater) sendAll(now time.Time) {
	out := pingRound{}
	for _, id := range hb.owed {
		out.to(id)
	}
	hb.owed = nil

	claims, progress := hb.loop.worker.Claims(now), hb.loop.spans.preparing.Progress()
	for _, c := range claims { // running tasks of all jobs go before queued ones
		hb.correctClock(c.Generations)
		c.Progress = progress[c.Job]
		j := hb.loop.jobs[c.Job]
		if j != nil && j.plan.Uncommitted() {
			c.Fetching = hb.loop.spans.preparing.Fetching(now, c.Job)
		}
		for _, id := range hb.loop.coordinatorsOf(c.Job) {
			running := c
			running.Tasks = slices.Clone(c.Tasks[:c.Running])
			out.to(id).addClaim(running)
			if j != nil && j.plan.Manifest.Traits().Scripts {
				hb.owe(id)
			}
		}
	}
	for _, c := range claims {
		for _, id := range hb.loop.coordinatorsOf(c.Job) {
			out.to(id).addClaim(protocol.Claim{Job: c.Job, Tasks: c.Tasks[c.Running:], Unstarted: c.Unstarted})
		}
	}
	hb.addPreparations(now, out)
	hb.addCoordinated(now, out)
	hb.addVouches(now, out)
	for id, h := range out {
		h.Boot = hb.Cluster.Boot()
		h.Clock = hb.Cluster.Clock.Local()
		hb.loop.send(id, &h.Ping)
	}
}

// owe makes the next round include a coordinator, even if this node then holds nothing. A run that was stopped has no
// receipt, so only a heartbeat without it ends its claim before that expires, which takes over a minute for a script.
func (hb *heartbeater) owe(coordinator peer.ID) {
	if !slices.Contains(hb.owed, coordinator) {
		hb.owed = append(hb.owed, coordinator)
	}
}

// addVouches tells the coordinators that rank after this node that it leads all the jobs that it should, loaded or not.
// A node with a full disk may have refused some of those, and one that has just started may hold some. Either leaves it to
// the others to take over what it does not list.
func (hb *heartbeater) addVouches(now time.Time, out pingRound) {
	parking := &hb.loop.parking
	followers := parking.followers(now)
	if len(followers) == 0 || parking.isWaking(now) {
		return
	}
	if hb.loop.writer.unwritten || hb.Store.Room() != nil || hb.heirs.Len() > 0 {
		return
	}
	for _, id := range followers {
		out.to(id).Vouches = true
	}
}

// addPreparations tells each job's coordinators what this node is fetching and unpacking for it.
func (hb *heartbeater) addPreparations(now time.Time, out pingRound) {
	for _, p := range hb.loop.spans.preparing.List(now, hb.id) {
		for _, id := range hb.loop.coordinatorsOf(p.Job) {
			if h := out.to(id); len(h.Preparing) < protocol.MaxPreparations {
				h.Preparing = append(h.Preparing, p)
			}
		}
	}
}

// correctClock converts the generations of runs to the mesh's time, by which they are compared with other nodes'.
func (hb *heartbeater) correctClock(generations []int64) {
	offset := hb.Cluster.Clock.Error() + hb.Cluster.Clock.Offset()
	for i, g := range generations {
		if g != 0 {
			generations[i] += offset.Milliseconds()
		}
	}
}

// addCoordinated names the jobs that this node coordinates to their other coordinators.
func (hb *heartbeater) addCoordinated(now time.Time, out pingRound) {
	if hb.coordinated == nil || hb.isTransient || hb.version != hb.loop.open.version {
		hb.listCoordinated(now)
	}
	for id, h := range hb.coordinated {
		out.to(id).Jobs = h.Jobs
	}
}

// listCoordinated sets coordinated. The next round begins with the first job that did not fit in this one.
func (hb *heartbeater) listCoordinated(now time.Time) {
	hb.coordinated = pingRound{}
	hb.version = hb.loop.open.version
	hb.isTransient = false

	jobs := slices.Collect(hb.loop.open.all())
	first, overflowed := min(hb.firstJob, len(jobs)), false
	hb.firstJob = 0
	for i := range jobs {
		at := (first + i) % len(jobs)
		coordinators := jobs[at].coordinator.Stewards()
		if jobs[at].coordinator.Waking(now) {
			hb.isTransient = true
			continue
		}
		if !slices.Contains(coordinators, hb.id) || jobs[at].coordinator.Dormant() || jobs[at].isHeld() {
			continue
		}
		for _, id := range coordinators {
			if id != hb.id && !hb.coordinated.to(id).addJob(jobs[at].plan.Job) && !overflowed {
				hb.firstJob, overflowed = at, true
				hb.isTransient = true
			}
		}
	}
}

// announceLoad gossips this node's load and capabilities.
func (hb *heartbeater) announceLoad() {
	bounded := func(n int64) int64 { return min(max(0, n), protocol.MaxBytes) } // peers reject other values
	running, queued := hb.loop.load()
	blocks, size := hb.Store.Stats()
	hb.Cluster.SetUsage(hb.loop.worker.Usage())
	hb.Cluster.Announce(load.Load{
		Running: running, Queued: queued, Has: hb.Cluster.Capabilities(),
		FreeMemory: bounded(hb.loop.worker.Free().Memory), FreeDisk: bounded(hb.Store.FreeDisk()),
		Blocks: bounded(blocks), Bytes: bounded(size),
	})
}

func (hb *heartbeater) receive(now time.Time, from peer.ID, p *protocol.Ping) {
	hb.loop.clocks.observeHeartbeat(now, from, p.Clock)
	if p.Vouches {
		hb.loop.parking.Vouched(now, from)
	}
	claims := map[protocol.CID]protocol.Claim{}
	if len(p.Claims) > 0 && hb.Cluster.HasRole(from, protocol.RoleWork) {
		for _, c := range p.Claims {
			if j := hb.loop.open.byID[c.Job]; j != nil {
				claims[c.Job], hb.loop.open.awake[c.Job] = c, j
			} else {
				hb.loop.parking.loadClaimed(c.Job)
			}
		}
		if hb.Cluster.IsRemote(from) {
			hb.loop.loans.renew(now, from, p.Boot)
		}
	}
	for _, id := range p.Jobs {
		if j := hb.loop.jobs[id]; j != nil {
			j.coordinator.Fellow(now, from)
		}
	}
	for j := range hb.loop.open.active() {
		c := claims[j.plan.Job]
		j.preparing.Observe(now, j.plan.Job, from, p.Preparing, c.Progress)
		hb.loop.perform(now, j.coordinator.Pinged(now, from, p.Boot, c.Tasks, c.Running))
		hb.loop.perform(now, j.coordinator.PingedReplicas(now, from, c.Replicas))
		hb.loop.perform(now, j.coordinator.PingedRuns(now, from, &c))
	}
}
