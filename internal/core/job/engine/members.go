package engine

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/scheduler"
)

// memberView is the loop's snapshot of the nodes that may coordinate and run its jobs. The loop owns it.
//
// A refresh replaces the slices and never modifies them, so coordinators may keep them. A remote region
// that cannot be watched keeps its last known members for as long as one of its jobs is open here.
type memberView struct {
	*deps
	open *openJobs

	nodes     []scheduler.Node            // of this region, and borrowed workers
	absent    []scheduler.Node            // members of this region that are offline
	missing   []scheduler.Node            // the same, with those whose capabilities are unknown, and without those that have drained
	remote    map[string][]scheduler.Node // of other regions whose jobs have tasks here
	restarts  map[peer.ID]scheduler.Restart
	refreshed time.Time
	wasRemote map[string][]scheduler.Node // remote as of that time
	changed   <-chan struct{}             // closed when the members have changed since then
	reach     *scheduler.Reach            // of nodes and missing
}

// refresh takes a new snapshot, which includes the borrowed workers. It reports whether more than loads have changed.
func (v *memberView) refresh(now time.Time, borrowed []scheduler.Node) (changed bool) {
	was := *v
	v.refreshed = now
	v.changed = v.Cluster.Changed()
	v.nodes = append(v.Cluster.Nodes(), borrowed...)
	v.absent = v.Cluster.Absent()
	v.missing = v.Cluster.Missing()
	v.restarts = v.Cluster.Restarts() // last, because a node announces its restart before it leaves
	v.reach.Update(now, v.nodes, v.missing)
	v.refreshRemote()
	v.wasRemote = v.remote

	same := scheduler.SameStanding
	sameRegion := same(was.nodes, v.nodes) && same(was.absent, v.absent) && same(was.missing, v.missing)
	return !sameRegion || !maps.Equal(was.restarts, v.restarts) || !maps.EqualFunc(was.wasRemote, v.remote, same)
}

// isOutdated reports whether the members have changed since the snapshot.
func (v *memberView) isOutdated() bool { return lifetime.IsClosed(v.changed) }

// wake records that the machine was suspended.
func (v *memberView) wake(now time.Time) {
	v.reach.Woke(now)
	v.refreshed = time.Time{}
}

// refreshRemote updates the members of the other regions whose jobs have tasks here.
func (v *memberView) refreshRemote() {
	remote := map[string][]scheduler.Node{}
	for _, j := range v.open.byID {
		if _, done := remote[j.home]; done || v.Cluster.IsLocal(j.home) {
			continue
		}
		nodes := v.remote[j.home] // the last known state
		if members, known := v.Cluster.WatchRegion(j.home); known {
			nodes = nil
			for _, m := range members {
				nodes = append(nodes, v.Cluster.Node(m))
			}
		}
		remote[j.home] = nodes
	}
	v.remote = remote
}

// candidates returns the nodes that may coordinate and run a job.
func (v *memberView) candidates(j *job) []scheduler.Node {
	switch {
	case !v.Cluster.IsLocal(j.home):
		return v.remote[j.home]
	case j.plan.Manifest.Policy.WaitForNode:
		return slices.Concat(v.nodes, v.absent)
	}
	return v.nodes
}
