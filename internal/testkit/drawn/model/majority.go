package model

import (
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

const (
	// replicas is the number of nodes that hold a job. In a region with no more, a commit itself needs a majority of it.
	replicas = 3
	// detectionTime is how long the nodes of a larger region may take to notice that others are out of reach.
	detectionTime = time.Minute
)

// outages are the faults that put a node out of reach until it recovers.
var outages = []story.Word{story.Kill, story.Stop, story.Freeze, story.Cut, story.Suspend}

func (m *Mesh) needsMajority() bool { return m.Nodes[0].Has(story.Majority) }

// storing returns the nodes of n's region that count toward a majority. A lost node counts, because no story removes it.
func (m *Mesh) storing(n *Node) []*Node {
	return filter(m.Nodes, func(other *Node) bool {
		isLost := slices.ContainsFunc(m.faults, func(f *fault) bool { return f.node == other && f.verb == story.Lose })
		counts := other.IsMember || isLost
		return counts && other.IsNear(n) && !other.Has(story.Guest)
	})
}

// LacksMajority reports whether a node requires a majority, and must know that it reaches none.
func (m *Mesh) LacksMajority(n *Node, now time.Time) bool {
	storing := m.storing(n)
	isAway := func(other *Node) bool {
		f := m.lasting(other)
		if f == nil || !slices.Contains(outages, f.verb) {
			return false
		}
		return len(storing) <= replicas || now.Sub(f.from) > detectionTime
	}
	reached := filter(storing, func(other *Node) bool {
		isConnected := !isAway(other) && !isAway(n)
		return other == n || other.IsMember && isConnected
	})
	return m.needsMajority() && 2*len(reached) <= len(storing)
}

// mayLackMajority reports whether faults, or their aftermath, may have kept a node from a majority during a period.
func (m *Mesh) mayLackMajority(n *Node, from, to time.Time) bool {
	verbs := slices.Concat(outages, []story.Word{story.Join, story.Drain})
	isSteady := func(other *Node) bool { return other.IsMember && !m.Suffered(other, from, to, verbs...) }
	storing := m.storing(n)
	return !isSteady(n) || 2*len(filter(storing, isSteady)) <= len(storing)
}

// blamesMajority reports whether some messages give the lack of a majority as their reason.
func (m *Mesh) blamesMajority(messages string) bool {
	return m.needsMajority() && strings.Contains(messages, "a majority")
}

// keepsMajority reports whether a region that needs a majority still has one after a node is drained or lost.
func (m *Mesh) keepsMajority(verb story.Word, n *Node) bool {
	storing := m.storing(n)
	if verb == story.Drain {
		storing = filter(storing, func(other *Node) bool { return other != n })
	}
	staying := filter(storing, func(other *Node) bool { return other != n && other.IsMember })
	return !m.needsMajority() || 2*len(staying) > len(storing)
}
