package client

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// restoreTime is how long after a node has gone offline the others have surely replaced its copies.
const restoreTime = scheduler.RepairGrace + 5*time.Minute

// gaps is what one or more requests for jobs have missed.
type gaps struct {
	silent int // the most live nodes, or regions, that did not answer one request
	// before is zero if the answers are whole. Otherwise, jobs that started before it may be missing.
	before time.Time
}

func (g *gaps) add(other gaps) {
	g.silent = max(g.silent, other.silent)
	if other.before.After(g.before) {
		g.before = other.before
	}
}

// store is a storing member of this region.
type store struct {
	isPortable bool
	left       time.Time // when it went offline; zero if it has answered
}

// lastWipeOut returns the latest time at which all nodes with a copy of some job may have gone offline, or zero.
//
// Three of ten nodes that fail together may take a job with them. Three that fail a day apart do not, because
// the others have restored the copies in between.
func lastWipeOut(stores []store) (last time.Time) {
	for _, s := range stores {
		if s.left.After(last) && couldHoldAllCopies(stores, s.left) {
			last = s.left
		}
	}
	return last
}

// couldHoldAllCopies reports whether the nodes that were offline at some time could be all coordinators of a job.
// Those are stationary nodes as far as there are any, so closed laptops hide no job while a server answers.
func couldHoldAllCopies(stores []store, at time.Time) bool {
	hasStationary := slices.ContainsFunc(stores, func(s store) bool { return !s.isPortable })
	var stationary, portable struct{ all, offline int }
	for _, s := range stores {
		kind, grace := &stationary, restoreTime
		if s.isPortable {
			kind = &portable
		}
		if s.isPortable && hasStationary {
			grace += scheduler.PortableGrace
		}

		switch {
		case s.left.IsZero() || s.left.After(at):
			kind.all++
		case at.Sub(s.left) < grace:
			kind.all++
			kind.offline++
		}
	}

	onStationary := min(stationary.all, protocol.DefaultCopies)
	onPortable := min(portable.all, protocol.DefaultCopies-onStationary)
	return stationary.offline >= onStationary && portable.offline >= onPortable
}
