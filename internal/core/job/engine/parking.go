package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/backlog"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// minWindow is how many jobs of one queue a node offers at once, unless the mesh has more than half as many slots
	// for each coordinator.
	minWindow = 32
	// maxOpenLoaded is the number of open jobs in memory at which no parked one is loaded for its turn.
	maxOpenLoaded = maxJobs / 2
	// A job is parked once it has been unused for parkAfter, which covers the round of a commit. A node that does not
	// coordinate the job waits for strayAfter, because it may be about to get one of its tasks.
	parkAfter  = 200 * time.Millisecond
	strayAfter = 2 * time.Second
	parkEvery  = 100 * time.Millisecond
	// clockDoubt is how long the timers of parked jobs stand still after the machine seems to have slept. Its clock may
	// only have jumped, and is compared with its peers' within a minute.
	clockDoubt = 90 * time.Second
)

// parking drives the node's backlog.Backlog: it loads the jobs whose turn has come, and moves those that wait to the
// disk. The loop owns it.
//
// A job is parked only while no node works on it, and all of its records are on disk. Loading it again is then like
// a restart of its coordinator, but without the takeover if isSettled.
//
// A message about a parked job loads it, but a status or a list only reads the disk. Its leader also loads it
// at its deadline, when a dependency ends, and when a new worker needs the key of its variables.
type parking struct {
	*deps
	*backlog.Backlog
	loop *loop

	isStarted bool      // the node is back in its mesh
	at        time.Time // the mesh's time, for the timers
	parked    time.Time // when it last looked for jobs to park
	unsettled time.Time // since when no other node can have led this node's parked jobs
	woke      time.Time // after a suspend
	followed  time.Time // when followIdly last refreshed the members

	workers   map[peer.ID]bool               // those for which the jobs with keys have been visited
	vouchedTo map[peer.ID]time.Time          // when each follower last had to be vouched to for a parked job
	newcomer  bool                           // a worker has joined since then
	claimed   map[protocol.CID]bool          // the jobs that are being loaded for a claim
	waiters   map[protocol.CID]chan struct{} // for the milestones of parked jobs
}

func newParking(l *loop) (parking, error) {
	p := parking{
		deps: l.deps, Backlog: backlog.New(l.id, cmp.Or(l.Window, minWindow)), loop: l, at: l.Cluster.Clock.Now(),
		workers: map[peer.ID]bool{}, claimed: map[protocol.CID]bool{}, waiters: map[protocol.CID]chan struct{}{},
		vouchedTo: map[peer.ID]time.Time{},
	}
	err := l.catalog.EachOpen(func(r *catalog.Row) error {
		var place backlog.Place
		if err := protocol.Decode(r.Place, &place); err != nil {
			return fmt.Errorf("job %s: %w", r.Job, err)
		}
		p.Park(p.at, protocol.CID(strings.Clone(string(r.Job))), place) // the clone does not keep the row in memory
		return nil
	})
	return p, err
}

// start lets this node lead parked jobs.
func (p *parking) start(now time.Time) {
	p.isStarted = true
	p.loop.refresh(now)
}

// setMembers follows the loop's view of the nodes.
func (p *parking) setMembers(now time.Time, nodes []scheduler.Node) {
	var storing []peer.ID
	portables, slots := scheduler.Portables{}, 0
	for i := range nodes {
		n := &nodes[i]
		slots += n.Slots
		if n.Stores() {
			storing = append(storing, n.ID)
		}
		if n.Portable {
			portables[n.ID] = true
		}
		if !n.NoWork && n.Has.Cores > 0 && !p.workers[n.ID] {
			p.workers[n.ID] = true
			p.newcomer = true
		}
	}

	p.SetWindow(cmp.Or(p.Config.Window, max(minWindow, 2*slots/max(1, len(storing)))))
	if p.isStarted && p.SetMembers(now, storing, portables) {
		p.unsettle(now)
	}
}

// followIdly keeps up with the members while the node has no open jobs, for which the loop would do that. The next
// jobs would otherwise take an old change for a new one, and wait as after a takeover.
func (p *parking) followIdly(now time.Time) {
	mayHaveChanged := p.loop.members.refreshed.IsZero()
	if mayHaveChanged && !p.loop.hasOpenJobs() && now.Sub(p.followed) >= refreshEvery {
		p.followed = now
		p.loop.refresh(now)
	}
}

// unsettle records that other nodes may have led some of the jobs that are parked here.
func (p *parking) unsettle(now time.Time) {
	p.unsettled = now
	if p.Parked() > 0 {
		p.reconciler.Recheck()
	}
}

// wake records that the machine was suspended.
func (p *parking) wake(now time.Time) {
	p.woke = now
	p.Woke(now)
	p.unsettle(now)
}

// isWaking reports whether peers may not have reconnected since a suspend; see scheduler.Steward.Woke.
func (p *parking) isWaking(now time.Time) bool { return now.Sub(p.woke) < protocol.RankWait }

// isSettled reports whether this node would know by now if another had started or ended one of its parked jobs. A
// worker's claim loads the job, and so does the comparison of the catalogs. Takeover is how long claims may take.
func (p *parking) isSettled(now time.Time, takeover time.Duration) bool {
	mayAwaitNews := len(p.loop.members.missing) > 0 && now.Sub(p.loop.awake) < protocol.Grace
	hasHeardAll := now.Sub(p.unsettled) >= takeover+protocol.RankWait && p.reconciler.Checked()
	return hasHeardAll && !mayAwaitNews && !p.IsRanking()
}

// followers returns the nodes to which this one vouches now. It goes on vouching after it has loaded its last parked
// job, because the followers keep theirs parked until they start.
func (p *parking) followers(now time.Time) []peer.ID {
	for _, id := range p.Followers(p.at) {
		p.vouchedTo[id] = now
	}
	maps.DeleteFunc(p.vouchedTo, func(id peer.ID, last time.Time) bool { return last.Before(now) && !p.mayHaveParked(id, last) })
	return slices.Sorted(maps.Keys(p.vouchedTo))
}

// mayHaveParked reports whether a follower may have parked a job that waits in this node's memory, because this node has
// vouched until the given time.
func (p *parking) mayHaveParked(follower peer.ID, vouched time.Time) bool {
	for _, j := range p.loop.open.byID {
		waits := j.place != nil && !j.dormant && j.need != scheduler.NeedsTime
		if !waits || j.opened.Sub(vouched) >= protocol.RankWait {
			continue
		}
		coordinators := j.coordinator.Stewards()
		if rank := slices.Index(coordinators, p.id); rank >= 0 && rank < slices.Index(coordinators, follower) {
			return true
		}
	}
	return false
}

// tick does what is due.
func (p *parking) tick(now time.Time) {
	p.followIdly(now)
	if now.Sub(p.woke) >= clockDoubt {
		p.at = p.loop.clock.Now(now)
	}
	if p.Tick(now, p.at, p.loop.takeovers.RankWait()) {
		p.unsettle(now)
	}
	if p.newcomer && p.isStarted && p.isSettled(now, 0) {
		p.newcomer = false
		p.VisitKeyed()
	}
	if now.Sub(p.parked) >= parkEvery && p.Len() > p.Backlog.Window() {
		p.parked = now
		p.parkIdle(now)
	}
}

// add enters a loaded job, once it is committed.
func (p *parking) add(j *job) {
	if j.place != nil || j.plan.Ledger.Fact(protocol.Committed) == nil {
		return
	}
	m := j.plan.Manifest
	if !backlog.Takes(m) || !p.Cluster.IsLocal(j.home) {
		return
	}
	j.place = new(backlog.PlaceOf(m))
	p.Add(j.plan.Job, *j.place)
	p.followQueue(j)
	if p.IsOrphan(j.plan.Job) {
		j.coordinator.ParentCanceled()
	}
}

// parentEnded ends the children of a job if that was canceled. The job need not have any.
func (p *parking) parentEnded(id protocol.CID, isCanceled bool) {
	for _, child := range p.ParentEnded(p.at, id, isCanceled) {
		if j := p.loop.open.byID[child]; j != nil {
			j.coordinator.ParentCanceled()
			p.loop.open.awake[child] = j // a tick now could recurse as deeply as the jobs do
		}
	}
}

// remove takes out a job that has ended or expired. The job need not be known.
func (p *parking) remove(id protocol.CID) {
	p.Remove(id)
	if next := p.waiters[id]; next != nil {
		close(next)
		delete(p.waiters, id)
	}
}

// report follows a tick of a job's coordinator.
func (p *parking) report(now time.Time, j *job) {
	if j.place == nil || j.closed {
		return
	}
	need, _ := j.coordinator.Parking().Need(now)
	if need == scheduler.NeedsRoom && p.Cluster.Removals() > 0 && p.isOrphan(j.plan.Manifest) { // see failStranded
		need = scheduler.NeedsTime
	}
	j.need = need
	p.Report(now, j.plan.Job, need)
	p.followQueue(j)
}

// followQueue tells a job's coordinator whether it is postponed, and reports whether that has changed.
func (p *parking) followQueue(j *job) (changed bool) {
	postponed := p.Postponed(j.plan.Job)
	if postponed == j.postponed {
		return false
	}
	j.postponed = postponed
	j.coordinator.Parking().SetPostponed(postponed)
	return true
}

// advance lets the jobs at the heads of the queues offer their tasks. It must follow each step of the loop.
func (p *parking) advance(now time.Time) {
	room := maxOpenLoaded - len(p.loop.open.byID)
	if p.isWaking(now) {
		room = 0
	}
	effects := p.Next(now, room)
	for _, id := range effects.Changed {
		if j := p.loop.open.byID[id]; j != nil {
			p.followQueue(j)
			p.loop.tickJob(now, j)
		}
	}
	if len(effects.Load) > 0 {
		p.Group.Run(func(ctx context.Context) { (&loader{p.deps, p.loop}).loadParked(ctx, effects.Load) })
	}
}

// loadClaimed loads a parked job of which a worker holds tasks.
func (p *parking) loadClaimed(id protocol.CID) {
	if p.IsParked(id) && !p.claimed[id] {
		p.claimed[id] = true
		p.Group.Run(func(ctx context.Context) {
			(&loader{p.deps, p.loop}).loadKnown(ctx, id)
			p.loop.Post(ctx, func(time.Time) { delete(p.claimed, id) })
		})
	}
}

// parkIdle parks the loaded jobs that may be.
func (p *parking) parkIdle(now time.Time) {
	l := p.loop
	holdsTasks := map[protocol.CID]bool{}
	for _, c := range l.worker.Claims(now) {
		holdsTasks[c.Job] = true
	}

	var entries []catalog.Entry
	var places []backlog.Place
	for id, j := range l.open.byID {
		if !p.onlyWaits(now, j) || holdsTasks[id] {
			continue
		}
		_, obstacle := j.coordinator.Parking().Need(now)
		place := j.place.Parked(p.at, j.plan.Manifest, obstacle)
		place.Calls = int32(j.unfinishedCalls())
		row := j.row(now)
		row.Place = protocol.Encode(place)
		entries = append(entries, catalog.Entry{Row: row})
		places = append(places, place)
	}
	if len(entries) == 0 {
		return
	}

	if err := p.catalog.Put(entries...); err != nil {
		if !errors.Is(err, storage.ErrFull) {
			p.Logger.Warn("failed to move waiting jobs to the disk", "error", err)
		}
		return
	}
	for i, e := range entries {
		p.unload(l.jobs[e.Job], places[i])
	}
}

// onlyWaits reports whether a job's coordinator has nothing to do that the backlog would not load it for.
func (p *parking) onlyWaits(now time.Time, j *job) bool {
	if j.place == nil || now.Sub(j.used) < parkAfter {
		return false
	}
	isUnderway := j.need == scheduler.NeedsTime || !j.coordinator.Parking().Idle()
	awaitsDisk := len(j.unwritten) > 0 || j.arrivals != nil
	awaitsPeers := len(j.checking) > 0 || j.settling || j.unbegun != nil
	switch {
	case isUnderway || awaitsDisk || awaitsPeers:
		return false
	case j.coordinator.Acting():
		return (j.postponed || j.need == scheduler.NeedsChange) && !p.loop.hasChores(now, j)
	case !slices.Contains(j.coordinator.Stewards(), p.id):
		return now.Sub(j.used) >= strayAfter
	}
	_, obstacle := j.coordinator.Parking().Need(now)
	return j.coordinator.Parking().IsLeftToLeader(now) || backlog.StartsMuchLater(p.at, obstacle)
}

// unload drops a job whose row is stored.
func (p *parking) unload(j *job, place backlog.Place) {
	id := j.plan.Job
	if j.isSelfContained() {
		p.loop.untrack(j)
	} else {
		p.loop.trackOpen(j)
	}
	if j.isAwaited {
		p.waiters[id] = j.milestone.next
	}
	p.loop.remove(id)
	p.Park(p.at, id, place)
	p.Logger.Debug("job parked", "job", id)
}

// awaitMilestone returns the channel for the next milestone of a parked job.
func (p *parking) awaitMilestone(id protocol.CID) chan struct{} {
	if p.waiters[id] == nil {
		p.waiters[id] = make(chan struct{})
	}
	return p.waiters[id]
}

// restore prepares a job that was parked, before its records are added. With forTurn, the backlog has asked for it.
func (p *parking) restore(now time.Time, j *job, forTurn bool) {
	id := j.plan.Job
	j.hasRow = true
	j.announced = now // the other coordinators have it parked
	if next := p.waiters[id]; next != nil {
		j.milestone.next, j.isAwaited = next, true
		delete(p.waiters, id)
	}

	coordinators := j.coordinator.Stewards()
	isFirst := len(coordinators) > 0 && coordinators[0] == p.id
	isUntouched := forTurn && !p.claimed[id]
	if isFirst && isUntouched && p.isSettled(now, j.plan.Manifest.Traits().Timeouts.Takeover) {
		p.loop.perform(now, j.coordinator.Parking().Resume(now))
	}
	if j.hasNoInputs { // the commit has placed its table on its coordinators
		j.located = now
		j.setSources(coordinators, now.Add(drawLocateRest()))
	}
}
