package backlog

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler"
)

// A parked job has the same coordinators as a loaded one, but no heartbeat lists it. Instead, a node with parked jobs
// vouches for all of them at once, to the coordinators that rank after it. A node leads a parked job if it is one of its
// coordinators, and all those before it have stopped vouching. Windows differ between nodes, so that a heartbeat omits
// a job proves nothing.

// group stands for the parked jobs with the same coordinators.
type group struct {
	key           string
	ahead, behind []peer.ID // the other coordinators, before and after this node; none unless includesSelf
	includesSelf  bool
	view          int // the members from which it was ranked
	jobs          int
}

// leaders knows who leads the parked jobs.
type leaders struct {
	self      peer.ID
	members   []peer.ID // sorted
	portables scheduler.Portables
	view      int // counts the changes of those; 0 before the first

	groups        map[string]*group // of the current view
	ahead, behind map[peer.ID]int   // the number of groups that list each node there

	joined   map[peer.ID]time.Time // when each member entered the view
	vouched  map[peer.ID]time.Time
	expected time.Time // silence counts from then at the earliest
	silent   map[peer.ID]bool
}

func newLeaders(self peer.ID) leaders {
	return leaders{
		self: self, groups: map[string]*group{}, ahead: map[peer.ID]int{}, behind: map[peer.ID]int{},
		joined: map[peer.ID]time.Time{}, vouched: map[peer.ID]time.Time{}, silent: map[peer.ID]bool{},
	}
}

// SetMembers sets the live nodes that may be coordinators, and those that rank last. It reports whether they have changed.
func (b *Backlog) SetMembers(now time.Time, ids []peer.ID, portables scheduler.Portables) (changed bool) {
	l := &b.leaders
	ids = slices.Sorted(slices.Values(ids))
	if l.view > 0 && slices.Equal(ids, l.members) && maps.Equal(portables, l.portables) {
		return false
	}

	for _, id := range ids {
		if !slices.Contains(l.members, id) {
			l.joined[id] = now
		}
	}
	hasLeft := func(id peer.ID, _ time.Time) bool { return !slices.Contains(ids, id) }
	maps.DeleteFunc(l.joined, hasLeft)
	maps.DeleteFunc(l.vouched, hasLeft)
	l.members, l.portables = ids, portables
	l.view++
	l.groups = map[string]*group{}
	b.unranked = len(b.parked)
	return true
}

// Vouched records a heartbeat with protocol.Ping.Vouches.
func (b *Backlog) Vouched(now time.Time, from peer.ID) { b.leaders.vouched[from] = now }

// LastVouched returns when a node last did so, or the zero time.
func (b *Backlog) LastVouched(id peer.ID) time.Time { return b.leaders.vouched[id] }

// Woke records that this node was suspended, and has heard no node meanwhile.
func (b *Backlog) Woke(now time.Time) { b.leaders.expectSilence(now) }

// Followers returns the nodes to which this one must vouch now, in order. At is the mesh's time.
func (b *Backlog) Followers(at time.Time) []peer.ID {
	if b.isQuiet(at, 2*quietLead) {
		return nil
	}
	return slices.Sorted(maps.Keys(b.leaders.behind))
}

func (l *leaders) expectSilence(now time.Time) { l.expected = now }

// findSilent updates the silent nodes, and reports whether that changes the leader of any job.
func (l *leaders) findSilent(now time.Time, wait time.Duration) (changed bool) {
	maps.DeleteFunc(l.silent, func(id peer.ID, _ bool) bool { return l.ahead[id] == 0 })
	for id := range l.ahead {
		isSilent := min(now.Sub(l.vouched[id]), now.Sub(l.joined[id]), now.Sub(l.expected)) >= wait
		if isSilent != l.silent[id] {
			l.silent[id] = isSilent
			changed = true
		}
	}
	return changed
}

func (l *leaders) leads(g *group) bool {
	return g.includesSelf && !slices.ContainsFunc(g.ahead, func(id peer.ID) bool { return !l.silent[id] })
}

// rank gives a parked job the group of its current coordinators.
func (l *leaders) rank(e *entry) {
	if l.view == 0 || e.group != nil && e.group.view == l.view {
		return
	}
	coordinators := l.portables.Stewards(e.id, int(e.copies), l.members)
	g := l.groupOf(coordinators)
	if g.jobs++; g.jobs == 1 {
		l.count(g, 1)
	}
	l.release(e)
	e.group = g
}

func (l *leaders) groupOf(coordinators []peer.ID) *group {
	at := slices.Index(coordinators, l.self)
	var key strings.Builder
	if at >= 0 { // all other jobs share one group
		for _, id := range coordinators {
			key.WriteString(string(id))
		}
	}

	g := l.groups[key.String()]
	if g == nil {
		g = &group{key: key.String(), includesSelf: at >= 0, view: l.view}
		if at >= 0 {
			g.ahead = slices.Clone(coordinators[:at])
			g.behind = slices.Clone(coordinators[at+1:])
		}
		l.groups[g.key] = g
	}
	return g
}

// release takes a job out of its group.
func (l *leaders) release(e *entry) {
	g := e.group
	if g == nil {
		return
	}
	e.group = nil
	if g.jobs--; g.jobs > 0 {
		return
	}
	l.count(g, -1)
	if g.view == l.view {
		delete(l.groups, g.key)
	}
}

func (l *leaders) count(g *group, n int) {
	add := func(counts map[peer.ID]int, ids []peer.ID) {
		for _, id := range ids {
			if counts[id] += n; counts[id] == 0 {
				delete(counts, id)
			}
		}
	}
	add(l.ahead, g.ahead)
	add(l.behind, g.behind)
}
