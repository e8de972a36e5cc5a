package simnet

import (
	"maps"
	"time"
)

// Link describes the path from one host to another. The zero value has no delay and no limit.
type Link struct {
	Latency   time.Duration // one way
	Jitter    time.Duration // the maximum random extra delay
	Bandwidth int64         // bytes per second for each connection; 0 for no limit
}

// pair identifies a directed link.
type pair struct{ from, to int }

// outside stands for any host outside this network. Faults do not affect it.
const outside = -1

// links is the state of all links. It is immutable once published, and changes make a copy.
type links struct {
	base   Link
	shaped map[pair]Link // links that differ from base
	cut    map[pair]bool
	group  map[int]int             // partition groups, which cannot reach each other; the default is 0
	off    map[int]bool            // unplugged hosts, all of whose links are cut
	hung   map[int]bool            // hosts whose kernel answers but whose process is stopped
	slow   map[int]time.Duration   // the maximum random delay of a host's input
	allows func(from, to int) bool // the dials that firewalls let through; nil for all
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
		off: maps.Clone(l.off), hung: maps.Clone(l.hung), slow: maps.Clone(l.slow), allows: l.allows,
	}
}

// isCut reports whether the link is down, so that data is held and dials hang.
func (l *links) isCut(from, to int) bool {
	if from == outside || to == outside || from == to {
		return false
	}
	unplugged := l.off[from] || l.off[to]
	return unplugged || l.group[from] != l.group[to] || l.cut[pair{from, to}]
}

// canDial reports whether a dial gets an answer.
func (l *links) canDial(from, to int) bool {
	if l.isCut(from, to) || l.isCut(to, from) {
		return false
	}
	return l.allows == nil || l.allows(from, to)
}

// isStopped reports whether data is held for any reason. A hung host still accepts connections,
// because its kernel does that.
func (l *links) isStopped(from, to int) bool {
	return l.isCut(from, to) || l.hung[from] || l.hung[to]
}

// isPlain reports whether data passes in both directions without delay.
func (l *links) isPlain(a, b int) bool { return l.isInstant(a, b) && l.isInstant(b, a) }

// isInstant reports whether data passes in one direction without delay.
func (l *links) isInstant(from, to int) bool {
	return !l.isStopped(from, to) && l.link(from, to) == (Link{}) && l.slow[to] <= 0
}

// link returns the properties of the path between two hosts.
func (l *links) link(from, to int) Link {
	if shaped, ok := l.shaped[pair{from, to}]; ok {
		return shaped
	}
	if from == outside || to == outside || from == to {
		return Link{}
	}
	return l.base
}

// partition separates the groups. Unlisted hosts join the first group.
func (l *links) partition(groups [][]int) {
	clear(l.group)
	for g, hosts := range groups {
		for _, h := range hosts {
			l.group[h] = g
		}
	}
}

// heal ends all cuts and partitions. Host faults (off, hung, slow) and link delays remain.
func (l *links) heal() {
	clear(l.group)
	clear(l.cut)
}

// arrival returns when size bytes that are sent at now arrive, and when the link is free again.
// leaves is when the connection's earlier bytes finish sending. random returns a value in [0, 1).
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
