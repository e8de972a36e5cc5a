package mesh

import (
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
)

// detections collects the times until views showed one kind of change.
type detections struct {
	near, all samples // of the nodes connected to the victim, and of all nodes
	never     int     // views that never showed the change
	early     int     // views that considered the victim down before the fault
}

// detect kills some nodes and then stops others, one at a time.
func detect(t *trial) {
	t.start(cluster.Config{})
	living := t.mesh.Members
	var kills, hangs, back detections
	for range t.victims {
		last := len(living) - 1
		t.inject(living[:last], living[last], syscall.SIGKILL, &kills)
		living = living[:last]
	}
	for i, victim := range living[:min(t.victims, len(living))] {
		others := slices.Delete(slices.Clone(living), i, i+1)
		t.inject(others, victim, syscall.SIGSTOP, &hangs)
		resumed := time.Now()
		t.Must(t.mesh.Signal([]int{victim.Index}, syscall.SIGCONT))
		t.awaitReturn(living, resumed, &back, func(of *cluster.Member) []*cluster.Member {
			if of == victim {
				return others
			}
			return []*cluster.Member{victim}
		})
	}
	t.Add("nodes connected to one that is killed", "", float64(len(kills.near))/float64(t.victims))
	t.Add("kill, connected, p50", "s", kills.near.percentile(50))
	t.Add("kill, connected, p99", "s", kills.near.percentile(99)).AtMost(detectKillNear)
	kills.reportFault(t, "kill", detectAll)
	hangs.reportFault(t, "hang", hangAll)
	back.reportReturn(t, "resumed")
}

func (d *detections) reportFault(t *trial, what string, allTarget float64) {
	t.Add(what+", p50", "s", d.all.percentile(50))
	t.Add(what+", p99", "s", d.all.percentile(99)).AtMost(allTarget)
	t.Add(what+", longest", "s", d.all.percentile(100))
	t.Add(what+", never", "views", float64(d.never)).AtMost(0)
	t.Add(what+", taken for gone before", "views", float64(d.early)).AtMost(0)
}

func (d *detections) reportReturn(t *trial, what string) {
	t.Add(what+", p50", "s", d.all.percentile(50))
	t.Add(what+", longest", "s", d.all.percentile(100)).AtMost(backWithin)
	t.Add(what+", never", "views", float64(d.never)).AtMost(0)
}

// inject sends a signal to one node and records when each of the others stopped considering it
// alive.
func (t *trial) inject(others []*cluster.Member, victim *cluster.Member, sig syscall.Signal, into *detections) {
	before, injected := t.views(others), time.Now()
	t.Must(t.mesh.Signal([]int{victim.Index}, sig))
	for i, v := range t.awaitViews(others, func(v view) bool { return v.alive(victim.ID) }) {
		switch {
		case !before[i].alive(victim.ID):
			into.early++
		case v.alive(victim.ID):
			into.never++
		default:
			took := max(0, v.peers[victim.ID].Turned.Sub(injected))
			into.all.add(took)
			if before[i].peers[victim.ID].Conns > 0 {
				into.near.add(took)
			}
		}
	}
}

// awaitReturn records how long after a fault's end each member considered the peers that it expects
// alive again.
func (t *trial) awaitReturn(
	members []*cluster.Member, since time.Time, into *detections, expects func(*cluster.Member) []*cluster.Member,
) {
	for _, v := range t.awaitViews(members, func(v view) bool { return v.missing(expects(v.of)) > 0 }) {
		for _, m := range expects(v.of) {
			if took := v.peers[m.ID].Turned.Sub(since); !v.alive(m.ID) {
				into.never++
			} else if took > 0 {
				into.all.add(took)
			}
		}
	}
}

// heal cuts the link between two halves of a mesh for a while, and measures how long the mesh takes
// to converge again.
func heal(t *trial) {
	half := func(i int) int { return i % 2 }
	t.start(cluster.Config{Hosts: 2, Place: half})
	members, cut := t.mesh.Members, time.Now()
	t.Must(t.mesh.Network.Cut([]int{1}))
	t.Sleep(t.away)
	seesAcross := func(v view) bool { // idle nodes probe rarely, so a short cut is extended
		return slices.ContainsFunc(members, func(m *cluster.Member) bool {
			return half(m.Index) != half(v.of.Index) && v.alive(m.ID)
		})
	}
	var lost, back detections
	for _, v := range t.awaitViews(members, seesAcross) {
		for _, m := range members {
			switch across := half(m.Index) != half(v.of.Index); {
			case across && v.alive(m.ID):
				lost.never++
			case across:
				lost.all.add(v.peers[m.ID].Turned.Sub(cut))
			}
		}
	}
	healed := time.Now()
	t.Must(t.mesh.Network.Heal([]int{1}))
	t.awaitReturn(members, healed, &back, func(*cluster.Member) []*cluster.Member { return members })
	t.Add("the other half given up, p50", "s", lost.all.percentile(50))
	t.Add("the other half given up, longest", "s", lost.all.percentile(100))
	t.Add("still taken for alive when the link came back", "views", float64(lost.never))
	back.reportReturn(t, "healed")
}

// oneAddress puts all nodes but the first behind one non-loopback address. Per-address connection
// limits, from which loopback is exempt, must not keep them out.
func oneAddress(t *trial) {
	joined := t.start(cluster.Config{Hosts: 2, Place: func(i int) int { return min(i, 1) }})
	t.Add("all joined after", "s", joined).AtMost(t.within)
	views, missing := t.views(t.mesh.Members), 0
	for _, v := range views {
		missing += v.missing(t.mesh.Members)
	}
	t.Count("missing in a view", missing).AtMost(0)
	t.Count("connections of the first node", views[0].conns())
}
