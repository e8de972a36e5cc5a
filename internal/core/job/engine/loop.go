package engine

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/eventqueue"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/executor"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// tickEvery is the loop's resolution of time while it is busy, and idleTickEvery while it is not.
	tickEvery     = 25 * time.Millisecond
	idleTickEvery = time.Second
	// calmTickEvery applies while the node only runs long tasks, which it knows after calmAfter ticks without an
	// event. By then it has recalled their spans.
	calmTickEvery = protocol.PingEvery / 2
	calmAfter     = 3
	// refreshEvery is how old the loop's view of the members may get while jobs run.
	refreshEvery = time.Second
	// locateEvery is how often an acting coordinator looks up the holders of its job's inputs.
	locateEvery = 10 * time.Second
	// evictEvery is how often a full node with open jobs has its garbage removed.
	evictEvery = 30 * time.Second
	// suspendedAfter is the gap between two steps that shows that the machine was suspended. By then,
	// other nodes have closed their connections. A shorter gap means that the node is merely busy.
	suspendedAfter = 5 * time.Second
)

// loop owns the state machines and the jobs in memory. Only the goroutine in run may call its methods
// and those of its parts. Other goroutines use its Queue, or methods that post to it.
type loop struct {
	*deps
	*eventqueue.Queue

	clocks *clockSync

	worker    *scheduler.Worker
	courier   *scheduler.Courier
	clock     *scheduler.Clock
	takeovers scheduler.Takeovers
	pause     atomic.Int64 // takeovers.Pause, which any goroutine may read
	openCount atomic.Int64 // likewise the length of the backlog

	jobs    map[protocol.CID]*job
	open    openJobs
	granted map[uint64]chan struct{}            // by the call slots that are waiting
	seated  map[jobTask]context.CancelCauseFunc // of the ranks in RunSeat
	inbox   eventqueue.Inbox[protocol.Message]  // from this node to itself

	reopened chan struct{} // wakes enforceRemovals

	members     memberView
	parking     parking
	loans       loans
	dispatcher  dispatcher
	heartbeater heartbeater
	spans       spanRunner
	writer      ledgerWriter
	flushes     flushQueue

	awake   time.Time // when the node started or last woke
	stepped time.Time // the wall-clock time of the last step
	metered time.Time // see meterUntil
	full    string    // why the disk was full at the last tick, or ""
	evicted time.Time // when DiskFull was last called
}

func newLoop(d *deps) (*loop, error) {
	l := &loop{
		deps: d, Queue: eventqueue.New(), awake: time.Now(),
		worker:  scheduler.NewWorkerWith(d.Cluster.Capabilities(), newRand()),
		courier: scheduler.NewCourier(rand.Uint64() >> 1), clock: scheduler.NewClock(),
		jobs: map[protocol.CID]*job{}, open: newOpenJobs(), reopened: make(chan struct{}, 1),
		granted: map[uint64]chan struct{}{}, seated: map[jobTask]context.CancelCauseFunc{},
	}
	l.clocks = &clockSync{clock: l.clock, loop: l.Queue, cluster: d.Cluster, group: d.Group, logger: d.Logger}
	l.worker.IsForeign = d.Cluster.IsRemote
	l.loans = loans{loop: l, workers: map[peer.ID]*borrowed{}}
	l.members = memberView{deps: d, open: &l.open, reach: scheduler.NewReach(l.awake)}
	l.dispatcher = dispatcher{deps: d, loop: l}
	l.heartbeater = heartbeater{deps: d, loop: l}
	l.writer = ledgerWriter{deps: d}
	l.flushes = flushQueue{loop: l}
	l.spans = spanRunner{deps: d, loop: l, running: map[jobTask]*startedTask{}}
	l.spans.replicas = &service.Host{}
	l.spans.executor = executor.New(executor.Config{
		Cluster: d.Cluster, Store: d.Store, Replicas: d.Replicas, Runner: d.Runner, Memos: d.Memos,
		Reporter: &l.spans, Group: d.Group, Logger: d.Logger,
	})

	var err error
	l.parking, err = newParking(l)
	return l, err
}

func newRand() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) }

// background runs work outside the loop, and then the function that it returns inside.
func (l *loop) background(work func(ctx context.Context) (then func(now time.Time))) {
	l.Group.Run(func(ctx context.Context) { l.Post(ctx, work(ctx)) })
}

func (l *loop) run(ctx context.Context) {
	defer l.Close()
	timer := time.NewTimer(0)
	defer timer.Stop()
	changed, interval, quietTicks := l.Cluster.Changed(), tickEvery, 0
	due := time.Now() // of the next tick
	for {
		select {
		case <-ctx.Done():
			l.shutDown()
			return
		case f := <-l.Events():
			f(l.now())
			l.finishStep(time.Now())
			quietTicks = 0
			if interval != tickEvery && l.busy() { // f has started something that needs ticks
				interval = tickEvery
				due = time.Now().Add(interval)
				timer.Reset(interval)
			}
			continue
		case <-changed:
			changed = l.Cluster.Changed()
			l.members.refreshed = (time.Time{})
			if l.hasOpenJobs() {
				l.refresh(l.now())
			}
		case <-timer.C:
		}
		now := l.now()
		l.observeLag(now, due)
		l.tick(now)
		quietTicks++
		interval = l.tickInterval(quietTicks)
		due = now.Add(interval) // so a long tick counts as lag too
		timer.Reset(interval)
	}
}

// observeLag notes how far the loop is behind. The tick must not take heartbeats that it has yet to read for silence.
func (l *loop) observeLag(now, due time.Time) {
	l.takeovers.Observe(now, now.Sub(due), len(l.open.byID))
	l.pause.Store(int64(l.takeovers.Pause()))
	if now.Sub(due) >= protocol.RankWait { // its followers may have taken it for silent
		l.parking.unsettle(now)
	}
}

// tickInterval returns the time until the next tick, given the number of ticks since the last event.
func (l *loop) tickInterval(quietTicks int) time.Duration {
	switch {
	case !l.busy():
		return idleTickEvery
	case quietTicks >= calmAfter && l.onlyRuns():
		return calmTickEvery
	}
	return tickEvery
}

// onlyRuns reports whether the node has nothing to decide until one of its tasks ends.
func (l *loop) onlyRuns() bool {
	running, _ := l.worker.Load()
	mayTakeMore := running < l.Cluster.Capabilities().Cores
	hasQueue := l.worker.Waiting() || l.parking.IsRanking()
	if mayTakeMore || l.messagesPending() || hasQueue {
		return false
	}
	for j := range l.open.all() {
		if j.coordinator.Acting() {
			return false
		}
	}
	return true
}

// shutDown cancels the running tasks, and archives the ended jobs so that the next start need not
// load them.
func (l *loop) shutDown() {
	l.meterUntil(time.Now())
	for _, t := range l.spans.running {
		t.cancel(nil)
	}
	for _, cancel := range l.seated {
		cancel(nil)
	}
	l.writer.archiveEnded(l.jobs)
}

// now returns the time of the next step. If the machine was suspended since the last one, it first
// tells the worker and the coordinators.
func (l *loop) now() time.Time {
	if l.AwaitWake != nil {
		l.AwaitWake(l.Group.Context())
	}

	now, before := time.Now(), l.stepped
	l.meterUntil(now)
	l.stepped = now.Round(0) // the monotonic clock stops during a suspend
	if slept := l.stepped.Sub(before); !before.IsZero() && slept >= suspendedAfter {
		l.awake = now
		l.open.version++
		l.worker.Woke(now, slept)
		l.parking.wake(now)
		l.members.wake(now)
		for j := range l.open.all() {
			l.perform(now, j.coordinator.Woke(now))
		}
	}
	return now
}

// busy reports whether a timeout may expire soon.
func (l *loop) busy() bool {
	hasQueue := l.worker.Waiting() || l.parking.Busy(l.parking.at)
	return hasQueue || l.needsTicks() || l.messagesPending()
}

func (l *loop) hasOpenJobs() bool { return len(l.open.byID) > 0 || l.parking.Len() > 0 }

func (l *loop) messagesPending() bool {
	return len(l.inbox) > 0 || l.dispatcher.acks.pending() || l.courier.Waiting() > 0
}

// tick does everything that is due.
func (l *loop) tick(now time.Time) {
	l.clock.SetOwn(l.Cluster.Clock.Error())
	l.checkDisk(now)
	active := len(l.open.byID) > 0
	var unlocated []*job
	for j := range l.open.due(now) {
		l.tickIfDue(now, j)
		if now.Sub(j.announced) >= protocol.DigestEvery {
			j.announced = now
			l.announce(j)
		}
		if now.Sub(j.opened) >= trackAfter {
			l.trackOpen(j)
		}
		if j.coordinator.Acting() && !j.awaitsCommit && now.Sub(j.located) >= locateEvery {
			unlocated = append(unlocated, j)
		}
	}
	l.locateInputs(now, unlocated)
	if active || l.worker.Waiting() {
		l.perform(now, l.worker.Tick(now, l.id, l.members.nodes, l.Cluster.Capabilities()))
	}
	l.resend(now)
	l.parking.tick(now)
	if now.Sub(l.heartbeater.sent) >= protocol.PingEvery {
		l.heartbeater.sent = now
		l.heartbeater.sendAll(now)
		l.heartbeater.announceLoad()
		l.writer.archiveEnded(l.jobs)
		l.evict(now)
	}
	if l.hasOpenJobs() {
		l.refreshIfStale(now)
		l.loans.borrow(now)
	}
	l.dispatcher.acks.flush(now, l.acknowledge)
	l.finishStep(now)
}

// finishStep follows each event and tick. A job that has ended frees a seat, whose next job sends offers to this node.
func (l *loop) finishStep(now time.Time) {
	l.flushInbox(now)
	l.parking.advance(now)
	l.openCount.Store(int64(l.parking.Len()))
	l.flushInbox(now)
}

// tickIfDue is tickJob for the periodic ticks.
func (l *loop) tickIfDue(now time.Time, j *job) {
	if now.Before(j.coordinator.RestsUntil()) && !j.viewIsOld {
		return
	}
	if j.coordinator.Resting() && (j.coordinator.Acting() || j.viewIsOld) {
		l.reassign(now, j)
	}
	l.tickJob(now, j)
}

// tickJob lets a job's coordinator act.
func (l *loop) tickJob(now time.Time, j *job) {
	l.perform(now, j.coordinator.Tick(now))
	l.open.update(j)
	l.parking.report(now, j)
}

// resend repeats the unacknowledged records. Their jobs count as used, because an eviction would drop
// the records.
func (l *loop) resend(now time.Time) {
	l.perform(now, l.courier.Tick(now, func(id protocol.CID) []peer.ID {
		to := l.Cluster.Others(l.coordinatorsOf(id))
		if len(to) > 0 {
			l.jobs[id].used = now
		}
		return to
	}))
}

// checkDisk tells the worker whether the disk has room, and if so writes the records that it
// refused earlier.
func (l *loop) checkDisk(now time.Time) {
	full := l.diskFull()
	switch {
	case full != "" && l.full == "":
		l.Logger.Warn("this node takes no work and no copies until there is room", "why", full)
		l.evicted = now
		l.DiskFull()
	case full != "" && len(l.open.byID) > 0 && now.Sub(l.evicted) >= evictEvery: // users may have removed files
		l.evicted = now
		l.DiskFull()
	case full == "" && l.full != "":
		l.Logger.Warn("there is room again: this node takes work and copies")
	}
	l.full = full
	l.perform(now, l.worker.SetRoom(full))
	if full == "" {
		l.writer.retry(l.jobs)
	}
}

// No task is placed by where less than smallInput is stored. Such a job needs holders only as hints, so its coordinator
// waits about smallInputRest longer before it asks all nodes again.
const (
	smallInput     = 64 << 10
	smallInputRest = 2 * time.Minute
)

// drawLocateRest varies smallInputRest, so that the coordinators of jobs that began together do not ask in step.
func drawLocateRest() time.Duration { return smallInputRest/2 + rand.N(smallInputRest) }

// setSources records the holders of a job's inputs. If the inputs are small, that stays valid until the given time.
func (j *job) setSources(sources []peer.ID, until time.Time) {
	j.coordinator.SetSources(sources)
	if m := j.plan.Manifest; len(sources) > 0 && len(m.Stored) == 0 && m.Bytes < smallInput {
		j.located = until
	}
}

// locateInputs finds the nodes that hold all inputs of each job. It uses one query, because many
// open jobs may read the same inputs.
func (l *loop) locateInputs(now time.Time, jobs []*job) {
	jobs = slices.DeleteFunc(jobs, func(j *job) bool {
		if len(j.plan.Manifest.Stored) > 0 {
			l.locateSplits(now, j)
		}
		return len(j.plan.Manifest.Stored) > 0
	})
	if len(jobs) == 0 {
		return
	}
	inputs := make([][]protocol.CID, len(jobs))
	for i, j := range jobs {
		j.located, inputs[i] = now, j.plan.Manifest.Closure()
	}
	roots := slices.Compact(slices.Sorted(slices.Values(slices.Concat(inputs...))))
	l.background(func(ctx context.Context) func(time.Time) {
		holders := l.Replicas.Find(ctx, replica.Query{Roots: roots})
		return func(now time.Time) {
			rest := drawLocateRest() // the same for all, so that they still share a query
			for i, j := range jobs {
				j.setSources(holders.OfAll(inputs[i]), now.Add(rest))
			}
		}
	})
}

// locateSplits finds the holders of each split of a job with stored inputs. The longer that takes, the
// later it is repeated.
func (l *loop) locateSplits(began time.Time, j *job) {
	const restFactor = 20
	m := j.plan.Manifest
	j.located = m.RunUntil // not before this lookup has ended
	l.background(func(ctx context.Context) func(time.Time) {
		splits := l.Replicas.JobInputs.FindSplits(ctx, m)
		return func(now time.Time) {
			j.located = now.Add(lifetime.RestFor(restFactor, now.Sub(began)))
			j.coordinator.SetSplits(splits)
		}
	})
}

// refresh tells the coordinator of each open job which nodes are alive and how loaded they are. A job that rests
// learns of new loads only before its ticks.
func (l *loop) refresh(now time.Time) {
	jobs := l.open.active
	if l.members.refresh(now, l.loans.current(now)) {
		jobs = l.open.all
	}
	l.parking.setMembers(now, l.members.nodes)
	if l.hasOpenJobs() {
		l.Cluster.DiscoverLater(l.members.nodes)
	}
	for j := range jobs() {
		l.reassign(now, j)
	}
}

// discovered handles the first report of a member's capabilities. A coordinator may be waiting for it. Any other
// node refreshes its view at its next tick, because it would otherwise list all members for each one that reports.
func (l *loop) discovered(now time.Time) {
	l.members.refreshed = time.Time{}
	for j := range l.open.all() {
		if slices.Contains(j.coordinator.Stewards(), l.id) {
			l.refresh(now)
			return
		}
	}
}

func (l *loop) refreshIfStale(now time.Time) {
	if now.Sub(l.members.refreshed) >= refreshEvery {
		l.refresh(now)
	}
}

func (l *loop) load() (running, queued int) {
	running, queued = l.worker.Load()
	return running + l.worker.CallSlots(), queued
}

func (l *loop) send(to peer.ID, m protocol.Message) {
	if to == l.id {
		l.inbox = append(l.inbox, m)
		return
	}
	l.Cluster.Wire.Send(to, m)
}

// flushInbox handles the messages that this node has sent to itself.
func (l *loop) flushInbox(now time.Time) {
	l.inbox.Flush(func(m protocol.Message) { l.dispatcher.handle(now, l.id, m) })
}
