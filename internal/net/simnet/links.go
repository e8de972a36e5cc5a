package simnet

import (
	"maps"
	"time"
)

// Link is how bytes travel from one host to another. The zero value is without
// delay and bound.
type Link struct {
	Latency   time.Duration // of the way there
	Jitter    time.Duration // up to so much later, at random
	Bandwidth int64         // bytes a second of each connection; no bound
}

// pair is a link's two ends, in its direction.
type pair struct{ from, to int }

// outside is a host that is not of this network: no fault concerns it.
const outside = -1

// links is the state of all links between hosts. It does not change once
// others can see it: a change makes a new one.
type links struct {
	base   Link
	shaped map[pair]Link // where it is not base
	cut    map[pair]bool
	group  map[int]int           // in a partition: hosts of two groups are cut off; not named, 0
	off    map[int]bool          // without power or cable: all its links are cut
	hung   map[int]bool          // as after SIGSTOP: its system answers, its process does not
	slow   map[int]time.Duration // up to so late is all that reaches it
}

func newLinks(base Link) *links {
	return &links{
		base: base, shaped: map[pair]Link{}, cut: map[pair]bool{}, group: map[int]int{},
		off: map[int]bool{}, hung: map[int]bool{}, slow: map[int]time.Duration{},
	}
}

func (l *links) clone() *links {
	return &links{
		base: l.base, shaped: maps.Clone(l.shaped), cut: maps.Clone(l.cut), group: maps.Clone(l.group),
		off: maps.Clone(l.off), hung: maps.Clone(l.hung), slow: maps.Clone(l.slow),
	}
}

// isCut reports that nothing passes: what is sent is held, and dials find no
// one.
func (l *links) isCut(from, to int) bool {
	if from == outside || to == outside || from == to {
		return false
	}
	return l.off[from] || l.off[to] || l.group[from] != l.group[to] || l.cut[pair{from, to}]
}

// isStopped reports that nothing passes, for whatever reason. A hung host can
// be connected to: its system does that.
func (l *links) isStopped(from, to int) bool {
	return l.isCut(from, to) || l.hung[from] || l.hung[to]
}

// isPlain reports that bytes pass both ways at once.
func (l *links) isPlain(a, b int) bool {
	return !l.isStopped(a, b) && !l.isStopped(b, a) && l.link(a, b) == (Link{}) && l.link(b, a) == (Link{}) && l.slow[a] <= 0 && l.slow[b] <= 0
}

// link is how bytes travel between two hosts that are not cut off.
func (l *links) link(from, to int) Link {
	if shaped, ok := l.shaped[pair{from, to}]; ok {
		return shaped
	}
	if from == outside || to == outside || from == to {
		return Link{}
	}
	return l.base
}

// partition puts each group on a side of its own; who is named in none stays
// with the first.
func (l *links) partition(groups [][]int) {
	clear(l.group)
	for g, hosts := range groups {
		for _, h := range hosts {
			l.group[h] = g
		}
	}
}

// heal ends every cut and partition. What hosts do to themselves (off, hung,
// slow) stays, and so do the delays of links.
func (l *links) heal() {
	clear(l.group)
	clear(l.cut)
}

// arrival is when bytes that are sent now arrive. The link is free again at
// free, for a connection whose bytes before them leave at leaves; random is
// from 0 up to 1.
func (l *links) arrival(from, to, size int, now, leaves time.Time, random func() float64) (free, at time.Time) {
	free = now
	if leaves.After(now) {
		free = leaves
	}
	link := l.link(from, to)
	if link.Bandwidth > 0 {
		free = free.Add(time.Duration(float64(size) / float64(link.Bandwidth) * float64(time.Second)))
	}
	at = free.Add(link.Latency)
	if link.Jitter > 0 {
		at = at.Add(time.Duration(random() * float64(link.Jitter)))
	}
	if late := l.slow[to]; late > 0 {
		at = at.Add(time.Duration(random() * float64(late)))
	}
	return free, at
}
