package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// Two nodes may both reach a coordinator, but not each other. This file keeps them out of the same attempt.

// maxBrokenLinks bounds the links that a job remembers. The oldest is forgotten first.
const maxBrokenLinks = 2 * protocol.MaxRanks

// apartBackoff is how long two nodes with a broken link are kept apart. The time doubles whenever the link
// fails again.
var apartBackoff = backoff.Policy{First: 2 * worker.SeatSilence, Max: 5 * time.Minute}

// brokenLink records that a first rank's node got no answer from the node of another rank.
type brokenLink struct {
	from, to peer.ID
	apart    time.Duration
	until    time.Time
}

func (l brokenLink) has(id peer.ID) bool { return l.from == id || l.to == id }

// returned records the broken links that the holder of a task reports when it returns the task.
func (g *gang) returned(now time.Time, from peer.ID, m *protocol.Return) {
	if len(m.Tasks) == 0 || g.claims.primary.of[m.Tasks[0]].by != from {
		return
	}
	for _, to := range m.Unreached {
		link := brokenLink{from: from, to: to, apart: apartBackoff.First}
		if at := slices.IndexFunc(g.broken, func(l brokenLink) bool { return l.has(from) && l.has(to) }); at >= 0 {
			link.apart = apartBackoff.Next(g.broken[at].apart)
			g.broken = slices.Delete(g.broken, at, at+1)
		}
		link.until = now.Add(link.apart)
		g.broken = slices.Insert(lists.First(maxBrokenLinks-1, g.broken), 0, link)
	}
}

// leaveOut chooses nodes to do without, so that no link between the others is broken. It begins with those
// that have the most broken links. It maps each to a node that it cannot reach.
func (g *gang) leaveOut(now time.Time, nodes []Node) map[peer.ID]peer.ID {
	links := slices.DeleteFunc(slices.Clone(g.broken), func(l brokenLink) bool {
		_, hasFrom := member.Find(nodes, l.from)
		_, hasTo := member.Find(nodes, l.to)
		return !hasFrom || !hasTo || !now.Before(l.until)
	})
	out := map[peer.ID]peer.ID{}
	for len(links) > 0 {
		count := map[peer.ID]int{}
		for _, l := range links {
			count[l.from]++
			count[l.to]++
		}
		var worst, other peer.ID
		for _, l := range links {
			if count[l.to] > count[worst] {
				worst, other = l.to, l.from
			}
			if count[l.from] > count[worst] {
				worst, other = l.from, l.to
			}
		}
		out[worst] = other
		links = slices.DeleteFunc(links, func(l brokenLink) bool { return l.has(worst) })
	}
	return out
}
