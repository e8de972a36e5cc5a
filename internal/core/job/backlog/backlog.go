// Package backlog decides which of a node's open jobs are in memory. The others are parked: they are rows on disk, and
// small entries here.
//
// A node keeps one queue for each [Class] of the jobs that it leads. Only the jobs in a window at the head of each
// queue offer their tasks, and workers order these offers among those of all queues. For example, of 20,000 equal
// calls on three nodes, each node has about 32 loaded, and loads another whenever one has ended.
//
// A node also knows the parked jobs that other nodes lead. It puts those into its queues when their leaders fall
// silent; see leaders.go.
//
// [Backlog] is a pure machine, as in package scheduler. It is not safe for concurrent use.
package backlog

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// A job keeps its seat in a window until it has ended, or its leader would outrun the other coordinators. But it
	// loses the seat after it has run for runsLong, or after stallsLong without a use for it.
	runsLong   = 250 * time.Millisecond
	stallsLong = 5 * time.Second
	// maxVisits bounds the jobs that are loaded only to be looked after.
	maxVisits = 256
	// A visit counts as over after visitsLong, because a job with a coordinator of an earlier release is not parked again.
	visitsLong = 10 * time.Second
	// reloadAfter is the delay after a failure to load a job.
	reloadAfter = time.Minute
)

// state is where an entry is.
type state uint8

const (
	// aside is in no queue. The job is loaded and needs no room now, or it is parked and another node leads it.
	aside  state = iota
	queued       // behind the window of its queue
	seated       // in that window
	asleep       // parked until a time, or until another job ends
)

// entry is an open job. A node may have a million, so times are Unix microseconds.
type entry struct {
	id     protocol.CID
	queue  *queue
	group  *group  // nil unless the job is parked, and has been ranked
	family *family // nil unless the job has a parent

	since  int64 // see Place
	until  int64 // 0 unless it sleeps until then
	review int64
	timer  int64 // when it is next looked at; 0 unless it is among the timers

	queueIndex, timerIndex, parkedIndex int32
	calls                               int32 // see Place

	priority  int16
	copies    uint8
	state     state
	hasKey    bool
	isDormant bool
	isParked  bool
	isWanted  bool // it is parked, and is being loaded or awaits its visit
}

func (e *entry) compare(other *entry) int {
	return cmp.Or(cmp.Compare(other.priority, e.priority), cmp.Compare(e.since, other.since), cmp.Compare(e.id, other.id))
}

// Effects are what the caller has to do. The lists are in the order of the queues.
type Effects struct {
	// Load are parked jobs. The caller passes each to Add, Failed or Remove.
	Load []protocol.CID
	// Changed are loaded jobs for which Postponed may have changed.
	Changed []protocol.CID
}

// Backlog holds the committed, open jobs of one node.
//
// Invariants:
//   - A parked job is in a queue only if this node leads it, as of the last time that it was ranked.
//   - Once Next has returned, no job in a queue precedes one in its window, unless the node is out of room.
//   - Every parked job that this node leads is queued, seated, or asleep with a timer or a dependency.
//
// A job that waits for a time, a dependency or its next attempt, or that all nodes decline, is parked outside
// its queue until that changes. After a failure, it counts as waiting from its next attempt. A job in a window
// returns its tickets and is parked again if a new or inherited job precedes it.
type Backlog struct {
	entries map[protocol.CID]*entry
	parked  []*entry
	dormant int // the parked jobs that sleep until their start times

	queues   queues
	leaders  leaders
	timers   entryHeap
	after    dependencies
	families families

	unranked int                  // parked[:unranked] may have other leaders now
	visits   []*entry             // to be loaded, the first one first
	visiting map[*entry]time.Time // since when
}

// New returns the empty Backlog of node self. It ranks no job until it has members.
func New(self peer.ID, window int) *Backlog {
	return &Backlog{
		entries: map[protocol.CID]*entry{}, queues: newQueues(window), leaders: newLeaders(self),
		timers: newTimers(), after: newDependencies(), families: newFamilies(), visiting: map[*entry]time.Time{},
	}
}

// Len returns the number of jobs.
func (b *Backlog) Len() int { return len(b.entries) }

// Parked returns the number of jobs that are not loaded.
func (b *Backlog) Parked() int { return len(b.parked) }

// AppendParked appends the jobs that are not loaded, in any order.
func (b *Backlog) AppendParked(jobs []protocol.CID) []protocol.CID {
	for id, e := range b.entries {
		if e.isParked {
			jobs = append(jobs, id)
		}
	}
	return jobs
}

// IsParked reports whether a job is known and not loaded.
func (b *Backlog) IsParked(id protocol.CID) bool {
	e := b.entries[id]
	return e != nil && e.isParked
}

// Postponed reports whether a job is behind the window of its queue, and must not offer its tasks.
func (b *Backlog) Postponed(id protocol.CID) bool {
	e := b.entries[id]
	return e != nil && e.state == queued
}

// Head returns the first job in the window that another job is behind.
func (b *Backlog) Head(id protocol.CID) (head protocol.CID, ok bool) {
	e := b.entries[id]
	if e == nil || e.state != queued || len(e.queue.window) == 0 {
		return "", false
	}
	return slices.MinFunc(e.queue.window, func(x, y seat) int { return x.compare(y.entry) }).id, true
}

// Leads reports whether this node is in charge of a parked job.
func (b *Backlog) Leads(id protocol.CID) bool {
	e := b.entries[id]
	return e != nil && e.group != nil && b.leaders.leads(e.group)
}

// Add records that a job is loaded. A job that was parked keeps its place.
func (b *Backlog) Add(id protocol.CID, p Place) {
	e := b.entryOf(id, p)
	if !e.isParked {
		return
	}
	b.unpark(e)
	if e.state == asleep {
		e.state = aside
	}
}

func (b *Backlog) entryOf(id protocol.CID, p Place) *entry {
	e := b.entries[id]
	if e == nil {
		e = &entry{id: id, queue: b.queues.join(p.Class), since: p.Since, priority: p.Priority, copies: p.Copies, hasKey: p.HasKey}
		e.queue.function = p.Func
		b.entries[id] = e
		b.families.join(e, p.Parent)
	}
	return e
}

// Park records that a job is only on disk. It may be new, as when the node starts. At is the mesh's time.
func (b *Backlog) Park(at time.Time, id protocol.CID, p Place) {
	e := b.entryOf(id, p)
	if e.isParked {
		return
	}
	delete(b.visiting, e)
	if e.state != queued || p.sleeps() || e.since != p.Since {
		b.queues.leave(e)
	}

	e.isParked = true
	e.parkedIndex = int32(len(b.parked))
	b.parked = append(b.parked, e)
	e.since = p.Since
	e.review = p.Review
	if e.isOrphan() {
		e.review = 0
	}
	e.calls = p.Calls
	b.sleep(e, p.Until, p.After)
	if e.isDormant = p.IsDormant; e.isDormant {
		b.dormant++
	}
	b.rank(at.UnixMicro(), e)
}

// sleep makes a parked job that is in no queue wait for a time and for other jobs, if there are any.
func (b *Backlog) sleep(e *entry, until int64, after []protocol.CID) {
	if until == 0 && len(after) == 0 {
		return
	}
	e.state = asleep
	e.until = until
	b.after.add(e, after)
}

// wake ends a job's wait for a time.
func (b *Backlog) wake(e *entry) {
	if e.isDormant {
		b.dormant--
	}
	e.until, e.isDormant = 0, false
}

// unpark undoes Park, except that the job keeps its state.
func (b *Backlog) unpark(e *entry) {
	last := b.parked[len(b.parked)-1]
	last.parkedIndex = e.parkedIndex
	b.parked[e.parkedIndex] = last
	b.parked[len(b.parked)-1] = nil
	b.parked = b.parked[:len(b.parked)-1]
	b.unranked = min(b.unranked, len(b.parked))

	e.isParked, e.isWanted = false, false
	b.wake(e)
	b.after.remove(e)
	b.leaders.release(e)
	b.setTimer(e, 0)
}

// Failed records that a job could not be loaded. It is tried again later.
func (b *Backlog) Failed(at time.Time, id protocol.CID) {
	e := b.entries[id]
	if e == nil || !e.isParked {
		return
	}
	delete(b.visiting, e)
	b.queues.leave(e)
	e.isWanted = false
	retry := at.Add(reloadAfter).UnixMicro()
	e.review = max(e.review, retry)
	b.sleep(e, max(e.until, retry), nil)
	b.place(at.UnixMicro(), e)
}

// Remove forgets a job that has ended or expired, and wakes those that wait for it.
func (b *Backlog) Remove(id protocol.CID) {
	b.Ended(id)
	e := b.entries[id]
	if e == nil {
		return
	}
	if e.isParked {
		b.unpark(e)
	}
	b.queues.leave(e)
	b.queues.quit(e.queue)
	b.families.leave(e)
	delete(b.visiting, e)
	delete(b.entries, id)
	if len(b.entries) == 0 { // neither maps nor slices shrink
		b.entries = map[protocol.CID]*entry{}
		b.families = newFamilies()
		b.parked, b.visits, b.timers.entries = nil, nil, nil
	}
}

// Report passes on what the coordinator of a loaded job needs. The caller repeats it after each of its ticks.
func (b *Backlog) Report(now time.Time, id protocol.CID, need scheduler.Need) {
	e := b.entries[id]
	if e == nil || e.isParked {
		return
	}
	if need == scheduler.NeedsTime || e.state == seated || now.Sub(b.visiting[e]) >= visitsLong {
		delete(b.visiting, e)
	}

	switch {
	case e.state == seated:
		if keepsSeat(need, e.queue.seatOf(e).note(now, need)) {
			return
		}
		b.queues.leave(e)
	case need != scheduler.NeedsRoom:
		b.queues.leave(e)
	case e.state == aside:
		b.queues.enter(e)
	}
}

// keepsSeat reports whether a job may stay in its window after it has had a need for some time.
func keepsSeat(need scheduler.Need, lasted time.Duration) bool {
	switch need {
	case scheduler.NeedsRoom:
		return true
	case scheduler.NeedsTime:
		return lasted < runsLong
	case scheduler.NeedsOthers:
		return lasted < stallsLong
	}
	return false
}

// Next fills the windows, and begins the visits that there is room for. Room is how many more jobs the node can load.
func (b *Backlog) Next(now time.Time, room int) (out Effects) {
	for _, e := range b.queues.fill(now, &room) {
		switch {
		case !e.isParked:
			out.Changed = append(out.Changed, e.id)
		case e.state == seated:
			e.isWanted = true
			out.Load = append(out.Load, e.id)
		}
	}

	for len(b.visits) > 0 && len(b.visiting) < maxVisits && room > 0 {
		e := b.visits[0]
		b.visits = b.visits[1:]
		if e.isWanted && e.state != seated {
			b.visiting[e] = now
			out.Load = append(out.Load, e.id)
			room--
		}
	}
	return out
}

// visit has a parked job loaded soon, outside of any window.
func (b *Backlog) visit(e *entry) {
	if e.isParked && !e.isWanted {
		e.isWanted = true
		b.visits = append(b.visits, e)
	}
}

// VisitKeyed loads, a few at a time, the parked jobs with Place.HasKey that this node leads.
func (b *Backlog) VisitKeyed() {
	for _, e := range b.parked {
		if e.hasKey && e.group != nil && b.leaders.leads(e.group) {
			b.visit(e)
		}
	}
}

// Awaited returns the jobs whose ends the caller must find out about, and pass to Ended. It leaves out the open jobs
// that this node coordinates, which are removed when they end.
func (b *Backlog) Awaited() (jobs []protocol.CID) {
	for job, waiting := range b.after.byDependency {
		if e := b.entries[job]; e != nil && e.group != nil && e.group.includesSelf {
			continue
		}
		for e := range waiting {
			if e.group != nil && b.leaders.leads(e.group) {
				jobs = append(jobs, job)
				break
			}
		}
	}
	slices.Sort(jobs)
	return jobs
}

// Ended visits the jobs that wait for another one, if this node leads them.
func (b *Backlog) Ended(dependency protocol.CID) {
	var woken []*entry
	for e := range b.after.byDependency[dependency] {
		if !e.isWanted && e.group != nil && b.leaders.leads(e.group) {
			woken = append(woken, e)
		}
	}
	slices.SortFunc(woken, (*entry).compare)
	for _, e := range woken {
		b.visit(e)
	}
}

// dependencies has the parked jobs that wait for other jobs.
type dependencies struct {
	byDependency map[protocol.CID]map[*entry]bool
	byJob        map[*entry][]protocol.CID
}

func newDependencies() dependencies {
	return dependencies{byDependency: map[protocol.CID]map[*entry]bool{}, byJob: map[*entry][]protocol.CID{}}
}

func (d dependencies) add(e *entry, after []protocol.CID) {
	for _, job := range after {
		if d.byDependency[job] == nil {
			d.byDependency[job] = map[*entry]bool{}
		}
		d.byDependency[job][e] = true
		d.byJob[e] = append(d.byJob[e], job)
	}
}

func (d dependencies) remove(e *entry) {
	for _, job := range d.byJob[e] {
		delete(d.byDependency[job], e)
		if len(d.byDependency[job]) == 0 {
			delete(d.byDependency, job)
		}
	}
	delete(d.byJob, e)
}
